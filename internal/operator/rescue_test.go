package operator

import (
	"fmt"
	"path/filepath"
	"testing"

	"bfsd/internal/clusterdir"
	"bfsd/internal/test/kit"
	"bfsd/replica/config"
)

func TestARescueTakesNoFileThatOnlyLiarsHave(t *testing.T) {
	generate := func(hosts ...string) string {
		cluster, _, err := config.Generate(clusterdir.Plan{Hosts: hosts, Port: 12050}.Options(config.Limits{}))
		kit.Must(t, err)
		text, err := cluster.Encode()
		kit.Must(t, err)
		return string(text)
	}
	// The forged file says that no replica can lie.
	texts := map[rune]string{'t': generate("a", "b", "c", "d"), 'f': generate("liar"), '?': "nonsense"}
	for copies, accepted := range map[string]bool{"fttt": true, "?ftt": true, "t": true, "ft": false, "f??t": false, "ff????t": false, "????": false} {
		var paths []string
		dir := t.TempDir()
		for i, kind := range copies {
			paths = append(paths, kit.Write(t, filepath.Join(dir, fmt.Sprint(i)), texts[kind], 0o644))
		}
		file, err := vouchedCopy(paths, func(string) {})
		if accepted != (err == nil) || (accepted && file.N() != 4) {
			t.Errorf("the copies %s give %v: %v", copies, file, err)
		}
	}
}
