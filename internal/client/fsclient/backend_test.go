package fsclient_test

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"bfsd/fsstate/fsop"
	"bfsd/internal/client/fsclient"
	"bfsd/internal/test/tier"
	"bfsd/internal/test/world"
	"bfsd/replica/config"
	"bfsd/replica/lease"
)

// backends is a world whose gateways the test makes with cachingBackend, so that it can count their calls.
var backends = world.Options{Empty: true, Gateways: []string{}, Clients: []string{"a", "b"}}

// undisturbed runs a test that counts the answers from a cache. Over a narrow link little is read
// ahead, and the first votes of a new cluster recall the read leases.
func undisturbed(t *testing.T, test func(*testing.T, *world.World)) {
	world.Run(t, backends, func(t *testing.T, w *world.World) {
		w.Narrow.Machine.Limit(0, 0)
		time.Sleep(2 * time.Second) // simulated
		test(t, w)
	})
}

// cachingBackend starts a gateway's backend.
func cachingBackend(w *world.World, name string) *fsclient.Backend {
	return fsclient.Cached(w.Client(name), fsop.FrontEnd(w.Identity(name).Principal.ID))
}

// invoker is a Backend or an asker.
type invoker interface {
	Invoke(ctx context.Context, op *fsop.Op) (fsop.Result, *fsop.Answer, error)
}

func call[R fsop.Result](ctx context.Context, t testing.TB, f invoker, args fsop.Args) R {
	t.Helper()
	r, _, err := f.Invoke(ctx, &fsop.Op{Args: args})
	if err != nil || r.Code() != fsop.OK {
		t.Fatalf("%T: %+v, %v", args, r, err)
	}
	return r.(R)
}

// awaitCaching waits until a gateway answers from its cache.
func awaitCaching(ctx context.Context, t testing.TB, f *fsclient.Backend, dir fsop.Handle) {
	t.Helper()
	for before := f.Stats().Answered; f.Stats().Answered == before; {
		call[*fsop.GetAttrResult](ctx, t, f, &fsop.GetAttr{Object: dir})
	}
}

func TestAGatewayAnswersFromItsCache(t *testing.T) {
	tier.Slow(t)
	undisturbed(t, func(t *testing.T, w *world.World) {
		f := cachingBackend(w, "a")
		ctx := w.Context()
		root := call[*fsop.LookupResult](ctx, t, f, &fsop.Resolve{Path: "/"}).Object
		awaitCaching(ctx, t, f, root)
		dir := call[*fsop.CreateResult](ctx, t, f, &fsop.Mkdir{Dir: root, Name: "dir"}).Object
		for i := range 20 {
			call[*fsop.CreateResult](ctx, t, f, &fsop.Create{Dir: dir, Name: fmt.Sprint(i)})
		}
		awaitCaching(ctx, t, f, root)
		before, asked := f.Stats(), f.Sent()
		if list := call[*fsop.ReadDirResult](ctx, t, f, &fsop.ReadDir{Dir: dir, Plus: true}); len(list.Entries) != 22 {
			t.Errorf("the listing has %d entries, want 22", len(list.Entries))
		}
		for i := range 20 {
			found := call[*fsop.LookupResult](ctx, t, f, &fsop.Lookup{Dir: dir, Name: fmt.Sprint(i)})
			call[*fsop.AccessResult](ctx, t, f, &fsop.Access{Object: found.Object, Mask: 63})
		}
		file := call[*fsop.LookupResult](ctx, t, f, &fsop.Lookup{Dir: dir, Name: "7"}).Object
		call[*fsop.WriteResult](ctx, t, f, &fsop.Write{Object: file, Offset: 2, Data: []byte("text")})
		if data := call[*fsop.ReadResult](ctx, t, f, &fsop.Read{Object: file, Count: 100}).Data; string(data) != "\x00\x00text" {
			t.Errorf("the file has %q", data)
		}
		if answered := f.Stats().Answered - before.Answered; answered != 43 {
			t.Errorf("%d of 43 calls were answered from the cache, and %d sent to the replicas", answered, f.Sent()-asked)
		}
	})
}

// Changes to what a front end watches wait for it while it has leases, and for their whole term if
// it dies. So a front end without users, such as that of most replicas, must not ask for any.
func TestHousekeepingAsksForNoLeases(t *testing.T) {
	tier.Slow(t)
	world.Run(t, backends, func(t *testing.T, w *world.World) {
		idle := cachingBackend(w, "a")
		ctx := w.Context()
		call[*fsop.LookupResult](ctx, t, idle, &fsop.Resolve{Path: "/"})
		for began := time.Now(); time.Since(began) < lease.Term; { // a caching gateway asks several times in a term
			for _, op := range []*fsop.Op{
				{Args: new(fsop.GetAttr), Arrival: new(fsop.Arrival)}, // as in nfs/arrivals.go
				{Args: &fsop.LockGrants{Front: "idle"}},
				{Args: new(fsop.LockLives)},
			} {
				if _, _, err := idle.Invoke(ctx, op); err != nil {
					t.Fatal(err)
				}
			}
		}
		if w.Client("a").Leases().Renew() { // this call asks, but does not wait for the answers
			t.Error("a front end without users has leases")
		}
	})
}

// Programs make and remove files all the time. A gateway must not remember those that are gone, or its memory would grow
// for as long as it runs.
func TestAGatewayForgetsRemovedFiles(t *testing.T) {
	tier.Slow(t)
	world.Run(t, backends, func(t *testing.T, w *world.World) {
		f := cachingBackend(w, "a")
		ctx := w.Context()
		root := call[*fsop.LookupResult](ctx, t, f, &fsop.Resolve{Path: "/"}).Object
		awaitCaching(ctx, t, f, root)
		before := f.Known()
		for range 50 {
			file := call[*fsop.CreateResult](ctx, t, f, &fsop.Create{Dir: root, Name: "file"}).Object
			call[*fsop.WriteResult](ctx, t, f, &fsop.Write{Object: file, Data: []byte("text")})
			call[*fsop.GetAttrResult](ctx, t, f, &fsop.GetAttr{Object: file})
			call[*fsop.RemoveResult](ctx, t, f, &fsop.Remove{Dir: root, Name: "file"})
		}
		if after := f.Known(); after > before+2 {
			t.Errorf("the gateway knows %d objects after it made and removed 50 files, %d before", after, before)
		}
	})
}

// readPause lets simulated time pass between reads, which take none if the cache answers.
const readPause = 500 * time.Microsecond

// Two gateways write a rising number into one file and its attributes. Each read must give a number at least as high as
// the last one that anybody knew of when the read began.
func TestNoGatewayIsBehindTheOther(t *testing.T) {
	tier.Slow(t)
	world.Run(t, backends, func(t *testing.T, w *world.World) {
		both := []*fsclient.Backend{cachingBackend(w, "a"), cachingBackend(w, "b")}
		ctx, cancel := context.WithCancel(w.Context())
		defer cancel()
		least := time.Now().Add(tier.Stretch(time.Second, 30*time.Second))
		enough := func() bool {
			return time.Now().After(least) && !slices.ContainsFunc(both, func(f *fsclient.Backend) bool { return f.Stats().Answered < 500 || f.Stats().Recalls < 3 })
		}
		root := call[*fsop.LookupResult](ctx, t, both[0], &fsop.Resolve{Path: "/"}).Object
		file := call[*fsop.CreateResult](ctx, t, both[0], &fsop.Create{Dir: root, Name: "file"}).Object
		call[*fsop.WriteResult](ctx, t, both[0], &fsop.Write{Object: file, Data: make([]byte, 4)})
		var known, next atomic.Uint32
		learn := func(number uint32) {
			for old := known.Load(); old < number && !known.CompareAndSwap(old, number); {
				old = known.Load()
			}
		}
		writing := make(chan struct{}, 1) // numbers must rise
		write := func(f *fsclient.Backend) {
			writing <- struct{}{}
			defer func() { <-writing }()
			number := next.Add(1)
			call[*fsop.SetAttrResult](context.WithoutCancel(ctx), t, f, &fsop.SetAttr{Object: file, Set: fsop.SetAttrs{UID: &number, ACL: aclFor(number, 1)}})
			call[*fsop.WriteResult](context.WithoutCancel(ctx), t, f, &fsop.Write{Object: file, Data: binary.BigEndian.AppendUint32(nil, number)})
			learn(number)
		}
		var reads, writes sync.WaitGroup
		for i, f := range both {
			for range 3 {
				reads.Go(func() {
					for ; ctx.Err() == nil; time.Sleep(readPause) {
						least := known.Load()
						owner := call[*fsop.GetAttrResult](context.WithoutCancel(ctx), t, f, &fsop.GetAttr{Object: file}).Attr.UID
						group := firstGroup(call[*fsop.GetACLResult](context.WithoutCancel(ctx), t, f, &fsop.GetACL{Object: file}).ACLs.Access)
						data := call[*fsop.ReadResult](context.WithoutCancel(ctx), t, f, &fsop.Read{Object: file, Count: 100}).Data
						if number := binary.BigEndian.Uint32(data); min(owner, group, number) < least {
							t.Errorf("gateway %d reads %d, %d and %d after somebody knew of %d", i, owner, group, number, least)
							return
						}
					}
				})
			}
			writes.Go(func() {
				pause := time.NewTicker(time.Duration(200+130*i) * time.Millisecond) // a read lease needs some round trips
				defer pause.Stop()
				for {
					select {
					case <-pause.C:
						write(f)
						if enough() {
							cancel()
						}
					case <-ctx.Done():
						return
					}
				}
			})
		}
		writes.Wait()
		reads.Wait()
		for i, f := range both {
			s := f.Stats()
			t.Logf("gateway %d: %+v, %d sent", i, s, f.Sent())
			if s.Answered == 0 || s.Recalls == 0 {
				t.Errorf("gateway %d answered %d calls from its cache and was interrupted %d times", i, s.Answered, s.Recalls)
			}
		}
	})
}

// Replicas of another release may agree on a result that this one does not know. Asking again would not help.
func TestAnUnknownResultIsAnError(t *testing.T) {
	if r, _ := fsclient.DecodeResult(fsop.KindRemove, []byte("garbage")); r.Code() != fsop.EBADOP {
		t.Errorf("%+v", r)
	}
}

// An operator who cannot trust the clocks sets following = false, on the replicas or on one gateway.
func TestWithoutLeasesNoReadComesFromACache(t *testing.T) {
	tier.Slow(t)
	for name, c := range map[string]struct{ replicas, gateway bool }{
		"on":                  {true, true},
		"off at the replicas": {false, true},
		"off at the gateway":  {true, false},
	} {
		t.Run(name, func(t *testing.T) {
			options := backends
			options.Cluster = func(file *config.Cluster) { file.Optimisations.Following = c.replicas }
			world.Run(t, options, func(t *testing.T, w *world.World) {
				file := *w.Cluster // the replicas keep theirs
				file.Optimisations.Following = c.gateway
				w.Cluster = &file
				f, ctx := cachingBackend(w, "a"), w.Context()
				root := call[*fsop.LookupResult](ctx, t, f, &fsop.Resolve{Path: "/"}).Object
				for range 100 {
					call[*fsop.GetAttrResult](ctx, t, f, &fsop.GetAttr{Object: root})
					time.Sleep(50 * time.Millisecond) // simulated
				}
				cached, want := f.Stats().Answered, c.replicas && c.gateway
				if (cached > 0) != want {
					t.Errorf("%d of 100 reads came from the cache", cached)
				}
			})
		})
	}
}
