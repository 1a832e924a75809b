package server_test

import (
	"bytes"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"bfsd/internal/test/tier"
	"bfsd/internal/test/world"
	"bfsd/replica/config"
)

// rot flips bits in the log of a running replica, like a failing disk. The replica notices only
// when it reads the log.
type rot struct {
	disk    vfs.FS
	flipped map[string]int64
}

func (r *rot) flip(t *testing.T) {
	t.Helper()
	synctest.Wait() // no file comes or goes meanwhile
	for _, name := range must(r.disk.List(world.StoreDir))(t) {
		if filepath.Ext(name) != ".log" {
			continue
		}
		f := must(r.disk.OpenReadWrite(filepath.Join(world.StoreDir, name), vfs.WriteCategoryUnspecified))(t)
		used := bytes.TrimRight(must(io.ReadAll(f))(t), "\x00") // zeros are for records to come
		if at := int64(len(used) / 2); len(used) >= 4096 && at > r.flipped[name]+1 {
			must(f.WriteAt([]byte{used[at] ^ 0x10}, at))(t)
			r.flipped[name] = at
		}
		must(0, f.Close())(t)
	}
}

// Replicas restart in turn, never two at once, while a client works without errors. One whose log
// was silently damaged detects that, and then has the others' state.
func TestReplicasRecoverInTurn(t *testing.T) {
	tier.Slow(t)
	simulateChanges(t, func(c *config.Cluster) { c.Recovery.PeriodS = 40 }, func(t *testing.T, s *site) {
		bad := &rot{disk: s.Replicas[2].Disk.State().Content, flipped: map[string]int64{}}
		s.Await(func() (err error) {
			time.Sleep(500 * time.Millisecond) // the user's pace
			s.work(s.desk.Member, 2)
			if s.Replicas[2].Restarts() == 0 {
				bad.flip(t)
			}
			var away []int
			for id, r := range s.Replicas {
				if r.Restarts() == 0 {
					err = fmt.Errorf("replica %d has not recovered", id)
				} else if now := s.Replicas[id].Published(); now.UptimeMs < 5000 { // a start takes little simulated time
					away = append(away, id)
				}
			}
			if len(away) > 1 {
				t.Errorf("replicas %v recover at the same time", away)
			}
			return err
		})
		if found := s.Replicas[2].Published().Damage; !slices.ContainsFunc(found, func(d string) bool { return strings.Contains(d, "log") || strings.Contains(d, "WAL") }) {
			t.Errorf("replica 2 found %q, not its log", found)
		}
		s.awaitAgreement()
	})
}
