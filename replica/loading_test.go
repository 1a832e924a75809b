package replica_test

import (
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"bfsd/internal/base/terminal"
	"bfsd/internal/base/tree"
	"bfsd/internal/test/scrape"
	"bfsd/internal/test/world"
	"bfsd/replica"
	"bfsd/replica/config"
	"bfsd/replica/observe"
)

// slowService blocks at the end of a load.
type slowService struct {
	*replica.Toy
	loaded, goOn chan struct{}
}

func (s *slowService) Become(t *tree.Snapshot) error {
	err := s.Toy.Become(t)
	time.Sleep(time.Millisecond) // in simulated time it would take none
	close(s.loaded)
	<-s.goOn
	return err
}

// dropIndex makes a stopped replica read all its pairs at the next start. It returns their bytes.
func dropIndex(w *world.World, r *world.Replica) (size uint64) {
	w.T.Helper()
	node, err := r.Open()
	w.Must(err)
	defer node.Close()
	w.Must(node.Store().DropIndex())
	w.Must(node.Store().Pages(func(key, value []byte) error {
		size += uint64(len(key) + len(value))
		return nil
	}))
	return size
}

// A replica reports its progress while it reads a checkpoint without an index, before it can answer anything else.
func TestLoadingACheckpointReportsProgress(t *testing.T) {
	world.Run(t, toys(config.OS, 4), func(t *testing.T, w *world.World) {
		c := w.Client("user")
		invokeMany(t, c, "before", 50)
		w.AwaitEqual()
		w.Must(w.Replicas[2].Stop())
		state := dropIndex(w, w.Replicas[2])
		slow := &slowService{replica.NewToy(), make(chan struct{}), make(chan struct{})}
		loading := new(observe.Loading)
		w.Options.Node = func(_ *world.Replica, o *replica.Options) { o.Service, o.Loading = slow, loading }
		if r := loading.Status(2, "os").Rejoin; r.How != observe.RejoinOpening || !r.How.Starting() || r.LeftMs != -1 {
			t.Errorf("before the start: %+v", r)
		}
		reg := prometheus.NewRegistry()
		if err := loading.Register(reg); err != nil {
			t.Fatal(err)
		}
		w.Replicas[2].Launch()
		<-slow.loaded
		s := loading.Status(2, "os")
		r := s.Rejoin
		if r.How != observe.RejoinLoading || !r.How.Starting() || r.LoadedBytes < state || r.StateBytes < state || r.LeftMs != 0 || r.Rate <= 0 || s.ID != 2 || s.PID == 0 {
			t.Errorf("while it loads a state of more than %d bytes: %+v", state, s)
		}
		if !strings.Contains(r.String(), "loads its checkpoint, "+terminal.Size(r.LoadedBytes)+" of "+terminal.Size(r.StateBytes)) {
			t.Errorf("it says of itself that it %v", r)
		}
		if got := scrape.Gather(t, reg).Value("bfsd_loading"); got != 1 {
			t.Errorf("bfsd_loading is %v while it loads", got)
		}
		close(slow.goOn)
		w.AwaitEqual()
		s, err := w.Replicas[2].Node().Status(t.Context())
		if err != nil || s.Rejoin.How.Starting() || s.Rejoin.LoadedBytes < state || s.Rejoin.LoadMs <= 0 && s.UptimeMs > 5 {
			t.Errorf("afterwards: %+v (%v)", s, err)
		}
		if got := scrape.Gather(t, reg).Value("bfsd_loading"); got != 0 {
			t.Errorf("bfsd_loading is %v afterwards", got)
		}
	})
}
