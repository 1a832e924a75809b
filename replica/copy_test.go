package replica_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"bfsd/internal/test/tier"
	"bfsd/internal/test/world"
	"bfsd/replica"
	"bfsd/replica/auth"
	"bfsd/replica/config"
	"bfsd/replica/transfer"
	"bfsd/replica/transport"
	"bfsd/replica/wire"
)

// copyState copies the group's state with the key of one member, within a time limit.
func copyState(w *world.World, member auth.Identity, probe string, within time.Duration) (*replica.Toy, transfer.Copied, error) {
	w.T.Helper()
	keys := w.Keyring(member)
	ctx, cancel := context.WithTimeout(w.T.Context(), within)
	defer cancel()
	service := replica.NewToy()
	o := transfer.CopyOptions{Cluster: w.Cluster, Keys: keys, Dial: w.Dial, Service: service, Log: slog.New(slog.DiscardHandler)}
	if probe != "" {
		o.Probe = []byte(probe)
	}
	done, err := transfer.Copy(ctx, o)
	return service, done, err
}

func TestACopyHoldsWhatWasAnsweredBeforeAndIsProven(t *testing.T) {
	tier.Slow(t)
	world.Run(t, toys(config.Memory, 16), func(t *testing.T, w *world.World) {
		c := w.Client("user")
		for i := range 3 { // less than a checkpoint interval, so Copy must bring one about
			invoke(t, c, fmt.Sprint("early ", i), false)
		}
		for round := range 3 {
			last := invoke(t, c, fmt.Sprint("round ", round), false)
			s, done, err := copyState(w, w.Identity("backup"), "?", 30*time.Second)
			if err != nil {
				t.Fatal(err)
			}
			if len(s.Ops()) != 4+round || fmt.Sprintf("%d: %s", len(s.Ops()), s.Ops()[len(s.Ops())-1]) != last {
				t.Errorf("the copy holds %q, the last answer was %q", s.Ops(), last)
			}
			if s.Snapshot().Root() != done.At.Root {
				t.Errorf("the copy's root is %v, the certificate's %v", s.Snapshot().Root(), done.At.Root)
			}
			signers, err := replica.VerifyCertificate(w.Cluster, done.At, replica.EncodeCertificate(done.Proof))
			if err != nil || len(signers) < 2 {
				t.Errorf("the certificate: %v, %v", signers, err)
			}
		}
	})
}

func TestACopyIsTakenWhileOthersWrite(t *testing.T) {
	world.Run(t, toys(config.Memory, 16), func(t *testing.T, w *world.World) {
		c := w.Client("user")
		stop := make(chan struct{})
		ended := make(chan int)
		go func() {
			written := 0
			for ; ; written++ {
				select {
				case <-stop:
					ended <- written
					return
				default:
				}
				if _, err := c.Invoke(t.Context(), fmt.Appendf(nil, "write %d", written), false); err != nil {
					t.Errorf("write %d: %v", written, err)
					close(ended)
					return
				}
			}
		}()
		_, done, err := copyState(w, w.Identity("backup"), "?", 30*time.Second)
		close(stop)
		if written := <-ended; err != nil || done.At.Seq == 0 || written == 0 {
			t.Errorf("copied %+v beside %d writes: %v", done.At, written, err)
		}
	})
}

func TestAClientWithoutPermissionGetsNoCopy(t *testing.T) {
	tier.Check(t)
	world.Run(t, toys(config.Memory, 4), func(t *testing.T, w *world.World) {
		invokeMany(t, w.Client("user"), "op", 40)
		w.AwaitEqual()
		if s, _, err := copyState(w, w.Identity("user"), "", 2*time.Second); err == nil || len(s.Ops()) > 0 {
			t.Errorf("a gateway's key copied %d operations: %v", len(s.Ops()), err)
		}
		if _, _, err := copyState(w, w.Identities[0], "", 2*time.Second); err == nil || !strings.Contains(err.Error(), "must be a client's") {
			t.Errorf("a replica's key: %v", err)
		}
	})
}

// A faulty replica signs a state that it has made up, and serves it. That takes f+1 replicas' signatures.
func TestNoReplicaMakesUpABackup(t *testing.T) {
	world.Run(t, toys(config.Memory, 4), func(t *testing.T, w *world.World) {
		invokeMany(t, w.Client("user"), "op", 40)
		w.AwaitEqual()
		w.Must(w.Replicas[1].Stop())
		makeUpState(w, 1)
		s, _, err := copyState(w, w.Identity("backup"), "", 30*time.Second)
		if err != nil {
			t.Fatal(err)
		}
		if len(s.Ops()) == 0 || slices.Contains(s.Ops(), "made up") {
			t.Errorf("the copy holds %q", s.Ops())
		}
	})
}

// makeUpState answers backup clients in the place of a stopped replica, with a newer checkpoint than the others have.
func makeUpState(w *world.World, i int) {
	w.T.Helper()
	keys := w.Keyring(w.Identities[i])
	toy := replica.NewToy()
	toy.Append("made up")
	state := toy.Snapshot()
	self := keys.Self()
	lie := &wire.Checkpoint{Seq: 1 << 20, Root: state.Root(), Replica: wire.ReplicaID(self.ID)}
	wire.Sign(lie, keys.Sign)
	states := transfer.NewStates(&transfer.Checkpoint[replica.Snapshot]{At: wire.CheckpointRef{Seq: lie.Seq, Root: lie.Root}, State: state})
	var links *transport.Transport
	links, err := transport.New(transport.Config{
		Self: self, Keys: keys, Dial: w.Dial, Peers: transport.Peers(w.Cluster, self), Listener: w.Net.Listen(w.Cluster.Replicas[i].Peer), Log: slog.New(slog.DiscardHandler),
		Handler: func(from wire.Principal, frame []byte) {
			m, err := wire.Decode(frame)
			if asked, ok := m.(*wire.ClientFetch); ok && err == nil {
				links.Send(from, wire.Encode(lie))
				links.Send(from, wire.Encode(states.Answer(lie.Replica, from, asked.Root, asked.Digests, time.Now())))
			}
		},
	})
	if err != nil {
		w.T.Fatal(err)
	}
	w.T.Cleanup(links.Close)
	links.Start()
}

// crampedToy has no space for any state.
type crampedToy struct {
	*replica.Toy
	tries int
}

var errFull = errors.New("the disk is full")

func (s *crampedToy) CheckSpace(_, _ uint64) error {
	s.tries++
	return errFull
}

// Another attempt would find the disk full again.
func TestACopyEndsWhenNobodyCanStoreIt(t *testing.T) {
	world.Run(t, toys(config.Memory, 4), func(t *testing.T, w *world.World) {
		invokeMany(t, w.Client("user"), strings.Repeat("large ", 100), 40) // so that f+1 replicas send a node, and tell the size
		w.AwaitEqual()
		keys := w.Keyring(w.Identity("backup"))
		for _, probe := range [][]byte{nil, []byte("?")} {
			service := &crampedToy{Toy: replica.NewToy()}
			_, err := transfer.Copy(t.Context(), transfer.CopyOptions{
				Cluster: w.Cluster, Keys: keys, Dial: w.Dial, Service: service, Log: slog.New(slog.DiscardHandler), Probe: probe,
			})
			if !errors.Is(err, errFull) || service.tries != 1 {
				t.Errorf("after %d attempts with probe %q: %v", service.tries, probe, err)
			}
		}
	})
}

func TestWithoutAQuorumTheNewestCheckpointCanBeCopied(t *testing.T) {
	tier.Long(t)
	world.Run(t, toys(config.Memory, 16), func(t *testing.T, w *world.World) {
		invokeMany(t, w.Client("user"), "op", 300)
		w.AwaitEqual()
		for i := range 3 {
			w.Must(w.Replicas[i].Stop())
		}
		if _, _, err := copyState(w, w.Identity("backup"), "?", time.Second); err == nil || !strings.Contains(err.Error(), "quorum of 3") {
			t.Errorf("with one replica of four left, a current copy: %v", err)
		}
		s, done, err := copyState(w, w.Identity("backup"), "", 30*time.Second)
		if err != nil {
			t.Fatal(err)
		}
		if done.At.Seq == 0 || s.Snapshot().Root() != done.At.Root {
			t.Errorf("copied checkpoint %+v with root %v", done.At, s.Snapshot().Root())
		}
	})
}

// outage is a service whose first Restore fails, as after some seconds without a network.
type outage struct {
	*replica.Toy
	over bool
}

func (o *outage) Restore(root wire.Digest, fetch transfer.Fetch, kept func(bytes uint64)) error {
	if !o.over {
		o.over = true
		return transfer.ErrGone
	}
	return o.Toy.Restore(root, fetch, kept)
}

// No newer checkpoint comes while nobody writes.
func TestACopyOfAnIdleGroupSurvivesAnOutage(t *testing.T) {
	world.Run(t, toys(config.Memory, 4), func(t *testing.T, w *world.World) {
		invokeMany(t, w.Client("user"), "op", 40)
		w.AwaitEqual()
		keys := w.Keyring(w.Identity("backup"))
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		_, err := transfer.Copy(ctx, transfer.CopyOptions{
			Cluster: w.Cluster, Keys: keys, Dial: w.Dial, Service: &outage{Toy: replica.NewToy()}, Log: slog.New(slog.DiscardHandler),
		})
		if err != nil {
			t.Error(err)
		}
	})
}

func TestACertificateIsCheckedInEveryPart(t *testing.T) {
	world.Run(t, toys(config.Memory, 4), func(t *testing.T, w *world.World) {
		invokeMany(t, w.Client("user"), "op", 40)
		w.AwaitEqual()
		_, done, err := copyState(w, w.Identity("backup"), "", 10*time.Second)
		if err != nil {
			t.Fatal(err)
		}
		frames := replica.EncodeCertificate(done.Proof)
		if _, err := replica.VerifyCertificate(w.Cluster, done.At, frames); err != nil {
			t.Fatal(err)
		}
		other := world.New(t, stopped(toys(config.Memory, 4))).Cluster
		for name, bad := range map[string]func() error{
			"one signature": func() error { _, err := replica.VerifyCertificate(w.Cluster, done.At, frames[:1]); return err },
			"twice the same": func() error {
				_, err := replica.VerifyCertificate(w.Cluster, done.At, [][]byte{frames[0], frames[0]})
				return err
			},
			"another cluster": func() error { _, err := replica.VerifyCertificate(other, done.At, frames); return err },
			"another root": func() error {
				_, err := replica.VerifyCertificate(w.Cluster, wire.CheckpointRef{Seq: done.At.Seq}, frames)
				return err
			},
			"another message": func() error {
				_, err := replica.VerifyCertificate(w.Cluster, done.At, [][]byte{wire.Encode(&wire.Decided{}), frames[0]})
				return err
			},
		} {
			if bad() == nil {
				t.Errorf("%s: accepted", name)
			}
		}
		for i := range frames[0] {
			changed := append([]byte(nil), frames[0]...)
			changed[i] ^= 4
			if _, err := replica.VerifyCertificate(w.Cluster, done.At, [][]byte{changed, frames[1]}); err == nil {
				t.Errorf("accepted with byte %d changed", i)
			}
		}
	})
}

// markingToy leaves its mark in the last slot that it may use, as a mirror might.
type markingToy struct{ *replica.Toy }

func (markingToy) Mark(_ wire.ClientID, slots int, order func(wire.Slot) (uint64, error)) error {
	_, err := order(wire.Slot(slots - 1))
	return err
}

func TestACopyMarksOnlySlotsThatTheReplicasServe(t *testing.T) {
	world.Run(t, toys(config.Memory, 16), func(t *testing.T, w *world.World) {
		raised := *w.Cluster
		raised.Tunables.ClientSlots *= 2
		_, err := transfer.Copy(w.Context(), transfer.CopyOptions{
			Cluster: &raised, Keys: w.Keyring(w.Identity("backup")), Dial: w.Dial, Log: slog.New(slog.DiscardHandler),
			Service: markingToy{replica.NewToy()}, Probe: []byte("get k"),
		})
		w.Must(err)
	})
}
