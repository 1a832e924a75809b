package fsclient_test

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"bfsd/fsstate/fsop"
	"bfsd/internal/base/onecall"
	"bfsd/internal/client/fsclient"
	"bfsd/internal/test/simnet"
	"bfsd/internal/test/tier"
	"bfsd/internal/test/world"
	"bfsd/replica/client"
	"bfsd/replica/lease"
)

// guest is a virtual machine with a gateway's backend, which has a file in its cache.
type guest struct {
	*fsclient.Backend
	t       *testing.T
	w       *world.World
	machine *simnet.Machine
	other   *fsclient.Backend // on another machine
	root    fsop.Handle
	file    fsop.Handle

	began   time.Time
	trusted atomic.Bool  // its clock claims to be complete
	missed  atomic.Int64 // the time for which that clock has stood still
}

func (g *guest) Now() int64     { return int64(time.Since(g.began)) - g.missed.Load() }
func (g *guest) Complete() bool { return g.trusted.Load() }

// roundTrip is that of all lines in an even world.
const roundTrip = 2 * time.Millisecond

func inAGuest(t *testing.T, test func(*guest)) {
	tier.Slow(t)
	even := backends
	even.Even = true
	world.Run(t, even, func(t *testing.T, w *world.World) {
		time.Sleep(2 * time.Second) // simulated: the first votes of a new cluster recall the read leases
		g := &guest{t: t, w: w, machine: w.Net.Machine("192.0.2.200"), other: fsclient.Uncached(w.Client("b")), began: time.Now()}
		id := w.Identity("a")
		c, err := client.Dial(w.Cluster, w.Keyring(id), client.DialOptions{
			Log: slog.New(slog.DiscardHandler), Network: g.machine.Start().Dial, Clock: g,
		})
		w.Must(err)
		defer c.Close()
		g.Backend = fsclient.Cached(c, fsop.FrontEnd(id.Principal.ID))
		g.root = call[*fsop.LookupResult](w.Context(), t, g, &fsop.Resolve{Path: "/"}).Object
		g.file = call[*fsop.CreateResult](w.Context(), t, g.other, &fsop.Create{Dir: g.root, Name: "file"}).Object
		g.otherWrites("old")
		awaitCaching(w.Context(), t, g.Backend, g.file)
		g.read(w.Context())
		test(g)
	})
}

func (g *guest) otherWrites(text string) {
	call[*fsop.WriteResult](g.w.Context(), g.t, g.other, &fsop.Write{Object: g.file, Data: []byte(text)})
}

func (g *guest) read(ctx context.Context) string {
	return string(call[*fsop.ReadResult](ctx, g.t, g, &fsop.Read{Object: g.file, Count: 100}).Data)
}

func (g *guest) cut(cut bool) {
	for _, r := range g.w.Replicas {
		g.w.Net.Set(r.Machine, g.machine, func(l *simnet.Line) { l.Cut = cut })
	}
}

// pause stops the guest's clock while another machine changes the file. The network comes back a second after the guest.
func (g *guest) pause() {
	g.cut(true)
	stopped := time.Now()
	g.otherWrites("new")
	g.missed.Add(int64(time.Since(stopped)))
	time.AfterFunc(time.Second, func() { g.cut(false) })
}

func TestAPausedMachineReadsNothingOld(t *testing.T) {
	for trusted, want := range map[bool]string{false: "new", true: "old"} { // a clock that lies shows that the pause can do harm
		inAGuest(t, func(g *guest) {
			g.trusted.Store(trusted)
			g.pause()
			if got := g.read(g.w.Context()); got != want {
				t.Errorf("after a pause, with a clock that claims to be complete (%t), the file has %q, want %q", trusted, got, want)
			}
		})
	}
}

// A call that has seen a state after the pause must not go back to its cache of before.
func TestACallThatIsPausedDoesNotGoBack(t *testing.T) {
	for name, args := range map[string]func(*guest) fsop.Args{
		"read":   func(g *guest) fsop.Args { return &fsop.StatFS{Object: g.root} },
		"change": func(g *guest) fsop.Args { return &fsop.Mkdir{Dir: g.root, Name: "dir"} },
	} {
		inAGuest(t, func(g *guest) {
			ctx := onecall.Begin(g.w.Context())
			g.read(ctx)
			call[fsop.Result](ctx, g.t, g, args(g))
			g.pause()
			if got := g.read(ctx); got != "new" {
				t.Errorf("after a %s by the replicas, the call reads %q", name, got)
			}
		})
	}
}

// A guest that cannot notice pauses keeps its cache. A call costs it one round trip, or two if others have just asked.
func TestAGuestConfirmsEachCallOnce(t *testing.T) {
	for _, c := range []struct {
		users, dead int
		trips       int
	}{{1, 0, 1}, {1, 1, 1}, {30, 0, 2}, {30, 1, 2}} {
		inAGuest(t, func(g *guest) {
			for _, r := range g.w.Replicas[4-c.dead:] {
				r.Kill()
			}
			asked := g.Sent()
			var users sync.WaitGroup
			for user := range c.users {
				users.Go(func() {
					time.Sleep(time.Duration(user) * roundTrip / 7) // simulated
					for began := time.Now(); time.Since(began) < lease.Term*5/4; {
						ctx, called := onecall.Begin(g.w.Context()), time.Now()
						for range 2 {
							g.read(ctx)
						}
						if took := time.Since(called); took < roundTrip || took > time.Duration(c.trips)*roundTrip*5/4 {
							t.Errorf("%+v: a call took %v, and a round trip %v", c, took, roundTrip)
							return
						}
					}
				})
			}
			users.Wait()
			if sent := g.Sent() - asked; sent > 0 {
				t.Errorf("%+v: the replicas got %d reads", c, sent)
			}
		})
	}
}

// A restarted replica watches nothing. If it is among the three quickest, their leases confirm nothing in the cache.
func TestAGuestLearnsAgainWhatTheQuickestReplicasDoNotWatch(t *testing.T) {
	inAGuest(t, func(g *guest) {
		g.w.Net.Set(g.w.Replicas[2].Machine, g.machine, func(l *simnet.Line) { l.Delay += roundTrip / 10 })
		g.w.Replicas[3].Kill()
		g.w.Must(g.w.Replicas[3].Start())
		readFor := func(d time.Duration) (sent uint64) {
			before := g.Sent()
			for began := time.Now(); time.Since(began) < d; {
				ctx := onecall.Begin(g.w.Context())
				call[fsop.Result](ctx, g.t, g, &fsop.GetAttr{Object: g.file}) // as a client does when it opens a file
				g.read(ctx)
			}
			return g.Sent() - before
		}
		readFor(3 * time.Second)
		if sent := readFor(lease.Term); sent > 0 {
			t.Errorf("seconds after the restart, the replicas still got %d reads", sent)
		}
	})
}

// Replicas ignore a question while they wait for the answer to a recall. A read must not wait for the next renewal then.
func TestARecallDoesNotStallAGuest(t *testing.T) {
	inAGuest(t, func(g *guest) {
		ctx := g.w.Context()
		for round := range 16 {
			shared := call[*fsop.CreateResult](ctx, g.t, g.other, &fsop.Mkdir{Dir: g.root, Name: string(rune('a' + round))}).Object
			awaitCaching(ctx, g.t, g.Backend, shared)
			var writer sync.WaitGroup
			writer.Go(func() {
				time.Sleep(time.Duration(round) * roundTrip / 16) // simulated
				call[*fsop.CreateResult](ctx, g.t, g.other, &fsop.Create{Dir: shared, Name: "new"})
			})
			for range 6 {
				began := time.Now()
				g.read(ctx)
				if took := time.Since(began); took > 5*roundTrip {
					t.Errorf("round %d: a read took %v", round, took)
				}
			}
			writer.Wait()
		}
	})
}
