package server

import (
	"bytes"
	"strings"
	"testing"

	"bfsd/fsstate"
	"bfsd/fsstate/fsop"
	"bfsd/internal/server/fsservice"
	"bfsd/replica/config"
)

// A file of a sixteenth of the file system is rewritten every hour, in a cluster with the defaults.
func TestTheStatusWarnsOfGrowingSnapshotsWhileHalfOfTheSpaceIsFree(t *testing.T) {
	const size = 4 << 20
	fs := fsstate.New(fsservice.FirstConfig(&config.Cluster{FeatureLevel: uint32(fsop.LevelNewest), Limits: config.Limits{MaxBytes: size}}))
	now := 20000 * fsop.Day
	do := func(args fsop.Args) fsop.Result {
		r := fs.Apply(&fsop.Op{Args: args}, now)
		if r.Code() != fsop.OK {
			t.Fatalf("%T: status %d", args, r.Code())
		}
		return r
	}
	root := do(&fsop.Resolve{}).(*fsop.LookupResult).Object
	file := do(&fsop.Create{Dir: root, Name: "dump"}).(*fsop.CreateResult).Object
	for hour := range byte(7) {
		do(&fsop.Write{Object: file, Data: bytes.Repeat([]byte{'a' + hour}, size/16)})
		now += fsop.Hour
		do(&fsop.Upkeep{})
		warning := fileUse(fs.Snapshot()).Warning()
		if hour < 3 && warning != "" {
			t.Errorf("after %d rewrites: %s", hour, warning)
		}
		if hour == 6 && !strings.HasSuffix(warning, "in about 9 hours") {
			t.Errorf("with space for 8 more rewrites, the warning is %q", warning)
		}
	}
}
