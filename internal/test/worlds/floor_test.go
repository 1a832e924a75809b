package worlds

import (
	"encoding/binary"
	"fmt"
	"strings"
	"testing"
	"time"

	"bfsd/fsstate/fsop"
	"bfsd/internal/server/fsservice"
	"bfsd/internal/test/world"
	"bfsd/nfs/nfs3"
	"bfsd/replica"
	"bfsd/replica/config"
	"bfsd/replica/pbft"
)

// stubbornService keeps a feature level, as the release that has no later one does.
type stubbornService struct {
	*fsservice.Service
	level fsop.FeatureLevel
}

func (s stubbornService) Propose(now int64) []byte {
	choice := binary.BigEndian.AppendUint64(nil, uint64(now))
	if s.FeatureLevel() < uint32(s.level) {
		return binary.BigEndian.AppendUint32(choice, uint32(s.level))
	}
	return choice
}

func (s stubbornService) ReadyLevel() uint32        { return uint32(s.level) }
func (stubbornService) StaysBelowFloor([]byte) bool { return false }

// oldCluster begins at the first feature level. The replicas that stubborn names raise it only to level.
func oldCluster(replicas int, level fsop.FeatureLevel, stubborn func(*world.Replica) bool) world.Options {
	return world.Options{
		Replicas: replicas, Empty: true, Even: true, Gateways: []string{"a"},
		Cluster: func(c *config.Cluster) { c.FeatureLevel, c.Exports = 0, nil },
		Node: func(r *world.Replica, o *replica.Options) {
			if stubborn(r) {
				o.Service = stubbornService{o.Service.(*fsservice.Service), level}
			}
		},
	}
}

func levelOf(r *world.Replica) fsop.FeatureLevel {
	return fsop.FeatureLevel(r.Service().FeatureLevel())
}

func blamedTheLevel(w *world.World) bool {
	for _, r := range w.Replicas {
		if strings.Contains(r.Log(), pbft.ReasonOldLevel.String()) {
			return true
		}
	}
	return false
}

// The first f primaries serve every request in time, at a level that front ends refuse.
func TestFaultyPrimariesCannotKeepAClusterBelowTheFloor(t *testing.T) {
	for _, test := range []struct {
		f     int
		level fsop.FeatureLevel
	}{{1, fsop.LevelFirst}, {1, fsop.LevelOldest - 1}, {2, fsop.LevelOldest - 1}} {
		t.Run(fmt.Sprintf("f=%d,level=%d", test.f, test.level), func(t *testing.T) {
			o := oldCluster(3*test.f+1, test.level, func(r *world.Replica) bool { return int(r.ID) < test.f })
			world.Run(t, o, func(t *testing.T, w *world.World) {
				began, correct := time.Now(), w.Replicas[test.f]
				w.Until("the floor", func() bool { return levelOf(correct) >= fsop.LevelOldest })
				if took := time.Since(began); took > 2*time.Second {
					t.Errorf("the level rose after %v", took)
				}
				if !blamedTheLevel(w) {
					t.Error("no replica has logged why the view ended")
				}
				c, root := w.Gateways[0].Mount()
				_, err := c.Create(w.Context(), root, "file", nfs3.Guarded, nfs3.Sattr{})
				w.Must(err)
			})
		})
	}
}

// The batches in an earlier release's log have no raise either, and their primary is correct.
func TestAStoredLogCostsNoPrimaryItsOffice(t *testing.T) {
	upgraded := false
	o := oldCluster(4, fsop.LevelOldest-1, func(*world.Replica) bool { return !upgraded })
	o.Cluster = func(c *config.Cluster) { c.FeatureLevel, c.Exports, c.Optimisations.EarlyPropose = 0, nil, false }
	world.Run(t, o, func(t *testing.T, w *world.World) {
		user := w.Client("user")
		for range 5 {
			_, err := user.Invoke(w.Context(), fsop.EncodeOp(&fsop.Op{Args: new(fsop.GetKeys)}), false)
			w.Must(err)
		}
		w.Until("a warning", func() bool {
			w.Gateways[0].Mount()
			return strings.Contains(w.Gateways[0].Log(), "changes wait")
		})
		view := awaitView(w)
		w.Stop()
		upgraded = true
		w.Start()
		w.Until("the floor", func() bool { return levelOf(w.Replicas[1]) >= fsop.LevelOldest })
		if now := awaitView(w); now != view || blamedTheLevel(w) {
			t.Errorf("view %d has become %d; the level is a reason: %t", view, now, blamedTheLevel(w))
		}
	})
}
