package replica_test

import (
	"log/slog"
	"sync"
	"testing"
	"time"

	"bfsd/internal/test/world"
	"bfsd/replica"
	"bfsd/replica/config"
	"bfsd/replica/lease"
	"bfsd/replica/transfer"
	"bfsd/replica/wire"
)

func LeasedToys() world.Options {
	o := toys(config.Memory, 16)
	o.Clients = []string{"user", "writer"}
	return o
}

// duringCopy does something when a copy has arrived.
type duringCopy struct {
	*replica.Toy
	then func()
}

func (s *duringCopy) Restore(root wire.Digest, fetch transfer.Fetch, kept func(uint64)) error {
	err := s.Toy.Restore(root, fetch, kept)
	s.then()
	return err
}

// A gateway that answers reads from its cache crashes, and another client changes something. The replicas keep that to themselves until
// their leases have ended. A copy of the state may show it, so it ends no earlier.
func TestACopyShowsNothingBeforeLeaseHoldersHaveLetGo(t *testing.T) {
	world.Run(t, LeasedToys(), func(t *testing.T, w *world.World) {
		holder, writer := w.Client("user"), w.Client("writer")
		invoke(t, holder, "first", false)
		keys := w.Keyring(w.Identity("backup"))
		var crashed time.Time
		var writing sync.WaitGroup
		defer writing.Wait()
		change := func() {
			w.Until("leases", holder.Leases().Renew)
			holder.Close()
			crashed = time.Now()
			before := w.Replicas[3].Node().Info().Executed
			writing.Go(func() { invoke(t, writer, "second", false) })
			w.Until("the change", func() bool {
				for _, n := range w.Replicas {
					if n.Node().Info().Executed <= before {
						return false
					}
				}
				return true
			})
		}
		_, err := transfer.Copy(t.Context(), transfer.CopyOptions{
			Cluster: w.Cluster, Keys: keys, Dial: w.Dial, Service: &duringCopy{replica.NewToy(), sync.OnceFunc(change)}, Probe: []byte("?"), Log: slog.New(slog.DiscardHandler),
		})
		if err != nil {
			t.Fatal(err)
		}
		if waited := time.Since(crashed); waited < lease.Term/2 { // it asked for the last lease a little earlier
			t.Errorf("the copy was complete %v after the crash; leases last %v", waited, lease.Term)
		}
	})
}

// bfsd wait relies on this: if another replica restarts while this one is muted, no call gets a quorum of replies.
func TestARestartedReplicaReportsThatItsRepliesWait(t *testing.T) {
	world.Run(t, LeasedToys(), func(t *testing.T, w *world.World) {
		invoke(t, w.Client("user"), "first", false)
		w.AwaitEqual()
		w.Must(w.Replicas[3].Stop())
		stopped := time.Now()
		w.Must(w.Replicas[3].Start())
		w.Until("replica 3 to reply again", func() bool {
			s, err := w.Replicas[3].Node().Status(t.Context())
			return err == nil && s.Active && !s.Muted
		})
		if took := time.Since(stopped); took < lease.Term {
			t.Errorf("%v after its stop it claims to reply, but its leases last for %v", took, lease.Term)
		}
	})
}
