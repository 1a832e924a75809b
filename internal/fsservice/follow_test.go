package fsservice

import (
	"context"
	"encoding/binary"
	"fmt"
	"net"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"bfsd/fsstate"
	"bfsd/internal/test/loopback"
	"bfsd/internal/test/simtime"
	"bfsd/replica/auth"
	"bfsd/replica/client"
	"bfsd/replica/config"
	"bfsd/replica/promise"
)

// groupFor runs four replicas for some gateways.
func groupFor(t testing.TB, gateways ...string) *group {
	t.Helper()
	port, err := loopback.Ports(4)
	if err != nil {
		t.Fatal(err)
	}
	addrs := make([]config.Addresses, 4)
	for i := range addrs {
		addrs[i].Peer = net.JoinHostPort(loopback.Host(), strconv.Itoa(port+i))
	}
	cluster, ids, err := config.Generate(config.Options{Replicas: addrs, Gateways: gateways, Durability: config.Memory, Tunables: config.DefaultTunables()})
	if err != nil {
		t.Fatal(err)
	}
	g := &group{b: t, cluster: cluster, ids: ids}
	for i := range 4 {
		stop := g.run(g.open(i, "", ""))
		t.Cleanup(stop)
	}
	return g
}

// follower starts a gateway's backend.
func (g *group) follower(t testing.TB, id auth.Identity) *Follower {
	t.Helper()
	keys, err := g.cluster.Keyring(id)
	if err != nil {
		t.Fatal(err)
	}
	c, err := simtime.Client(g.b, g.cluster, keys)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	f := Follow(c, fsstate.FrontEnd(id.Principal.ID))
	f.readers.late = 0
	return f
}

// followed runs four replicas and returns the backends of some gateways.
func followed(t testing.TB, gateways ...string) (all []*Follower) {
	t.Helper()
	g := groupFor(t, gateways...)
	for _, id := range g.ids[4:] {
		all = append(all, g.follower(t, id))
	}
	return all
}

// invoker is a Follower or an asker.
type invoker interface {
	Invoke(ctx context.Context, op *fsstate.Op) (fsstate.Result, *fsstate.Answer, error)
}

func call[R fsstate.Result](ctx context.Context, t testing.TB, f invoker, args fsstate.Args) R {
	t.Helper()
	r, _, err := f.Invoke(ctx, &fsstate.Op{Args: args})
	if err != nil || r.Code() != fsstate.OK {
		t.Fatalf("%T: %+v, %v", args, r, err)
	}
	return r.(R)
}

// follows waits until a gateway answers from its copy.
func (f *Follower) follows(ctx context.Context, t testing.TB, dir fsstate.Handle) {
	t.Helper()
	for before := f.Stats().Answered; f.Stats().Answered == before; {
		call[*fsstate.GetAttrResult](ctx, t, f, &fsstate.GetAttr{Object: dir})
	}
}

func TestAGatewayAnswersFromItsCopy(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		f := followed(t, "a")[0]
		ctx := t.Context()
		root := call[*fsstate.LookupResult](ctx, t, f, &fsstate.Resolve{Path: "/"}).Object
		f.follows(ctx, t, root)
		dir := call[*fsstate.CreateResult](ctx, t, f, &fsstate.Mkdir{Dir: root, Name: "dir"}).Object
		for i := range 20 {
			call[*fsstate.CreateResult](ctx, t, f, &fsstate.Create{Dir: dir, Name: fmt.Sprint(i)})
		}
		f.follows(ctx, t, root)
		before, asked := f.Stats(), f.client.Stats().Invoked
		if list := call[*fsstate.ReadDirResult](ctx, t, f, &fsstate.ReadDir{Dir: dir, Plus: true}); len(list.Entries) != 22 {
			t.Errorf("the listing has %d entries, want 22", len(list.Entries))
		}
		for i := range 20 {
			found := call[*fsstate.LookupResult](ctx, t, f, &fsstate.Lookup{Dir: dir, Name: fmt.Sprint(i)})
			call[*fsstate.AccessResult](ctx, t, f, &fsstate.Access{Object: found.Object, Mask: 63})
		}
		file := call[*fsstate.LookupResult](ctx, t, f, &fsstate.Lookup{Dir: dir, Name: "7"}).Object
		call[*fsstate.WriteResult](ctx, t, f, &fsstate.Write{Object: file, Offset: 2, Data: []byte("text")})
		if data := call[*fsstate.ReadResult](ctx, t, f, &fsstate.Read{Object: file, Count: 100}).Data; string(data) != "\x00\x00text" {
			t.Errorf("the file has %q", data)
		}
		if answered := f.Stats().Answered - before.Answered; answered != 43 {
			t.Errorf("%d of 43 calls were answered from the copy, and %d sent to the replicas", answered, f.client.Stats().Invoked-asked)
		}
	})
}

// Others' changes wait for a front end that has promises, and for their whole term if it dies. So a front end without users, such as that
// of most replicas, must not ask for any.
func TestHousekeepingAsksForNoPromises(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		idle := followed(t, "idle")[0]
		ctx := t.Context()
		call[*fsstate.LookupResult](ctx, t, idle, &fsstate.Resolve{Path: "/"})
		for began := time.Now(); time.Since(began) < promise.Term; { // a follower asks several times in a term
			for _, op := range []*fsstate.Op{
				{Args: new(fsstate.GetAttr), Arrival: new(fsstate.Arrival)}, // as in nfs/arrivals.go
				{Args: &fsstate.LockGrants{Front: "idle"}},
				{Args: new(fsstate.LockLives)},
			} {
				if _, _, err := idle.Invoke(ctx, op); err != nil {
					t.Fatal(err)
				}
			}
		}
		if _, _, holds := idle.client.Follows(); holds { // this call asks, but does not wait for the answers
			t.Error("a front end without users has promises")
		}
	})
}

// Replicas of another release may agree on a result that this one does not know. Asking again would not help.
func TestAnUnknownResultIsAnError(t *testing.T) {
	r := reply{Outcome: client.Outcome{Result: []byte("garbage")}}
	if r.decode(fsstate.KindRemove); r.result.(*fsstate.RemoveResult).Status != fsstate.EBADOP {
		t.Errorf("%+v", r.result)
	}
}

// Programs make and remove files all the time. A gateway must not remember those that are gone, or its memory would grow
// for as long as it runs.
func TestAGatewayForgetsRemovedFiles(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		f := followed(t, "a")[0]
		ctx := t.Context()
		root := call[*fsstate.LookupResult](ctx, t, f, &fsstate.Resolve{Path: "/"}).Object
		f.follows(ctx, t, root)
		known := func() int {
			f.mu.RLock()
			defer f.mu.RUnlock()
			return f.ledger.Known()
		}
		before := known()
		for range 50 {
			file := call[*fsstate.CreateResult](ctx, t, f, &fsstate.Create{Dir: root, Name: "file"}).Object
			call[*fsstate.WriteResult](ctx, t, f, &fsstate.Write{Object: file, Data: []byte("text")})
			call[*fsstate.GetAttrResult](ctx, t, f, &fsstate.GetAttr{Object: file})
			call[*fsstate.RemoveResult](ctx, t, f, &fsstate.Remove{Dir: root, Name: "file"})
		}
		if after := known(); after > before+2 {
			t.Errorf("the gateway knows %d objects after it made and removed 50 files, %d before", after, before)
		}
	})
}

// Two gateways write a rising number into one file and its attributes. Each read must give a number at least as high as
// the last one that anybody knew of when the read began.
func TestNoGatewayIsBehindTheOther(t *testing.T) {
	both := followed(t, "a", "b")
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute) // for a busy machine
	defer cancel()
	least := time.Now().Add(3 * time.Second)
	enough := func() bool {
		return time.Now().After(least) && !slices.ContainsFunc(both, func(f *Follower) bool { return f.Stats().Answered == 0 || f.Stats().Recalls == 0 })
	}
	root := call[*fsstate.LookupResult](ctx, t, both[0], &fsstate.Resolve{Path: "/"}).Object
	file := call[*fsstate.CreateResult](ctx, t, both[0], &fsstate.Create{Dir: root, Name: "file"}).Object
	call[*fsstate.WriteResult](ctx, t, both[0], &fsstate.Write{Object: file, Data: make([]byte, 4)})
	var known, next atomic.Uint32
	learn := func(number uint32) {
		for old := known.Load(); old < number && !known.CompareAndSwap(old, number); {
			old = known.Load()
		}
	}
	var writing sync.Mutex // numbers must rise
	write := func(f *Follower) {
		writing.Lock()
		defer writing.Unlock()
		number := next.Add(1)
		call[*fsstate.SetAttrResult](context.WithoutCancel(ctx), t, f, &fsstate.SetAttr{Object: file, Set: fsstate.SetAttrs{UID: &number}})
		call[*fsstate.WriteResult](context.WithoutCancel(ctx), t, f, &fsstate.Write{Object: file, Data: binary.BigEndian.AppendUint32(nil, number)})
		learn(number)
	}
	var reads, writes sync.WaitGroup
	for i, f := range both {
		for range 3 {
			reads.Go(func() {
				for ctx.Err() == nil {
					least := known.Load()
					owner := call[*fsstate.GetAttrResult](context.WithoutCancel(ctx), t, f, &fsstate.GetAttr{Object: file}).Attr.UID
					data := call[*fsstate.ReadResult](context.WithoutCancel(ctx), t, f, &fsstate.Read{Object: file, Count: 100}).Data
					if number := binary.BigEndian.Uint32(data); min(owner, number) < least {
						t.Errorf("gateway %d reads %d and %d after somebody knew of %d", i, owner, number, least)
						return
					}
				}
			})
		}
		writes.Go(func() {
			pause := time.NewTicker(time.Duration(20+30*i) * time.Millisecond)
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
		t.Logf("gateway %d: %+v, %d sent", i, s, f.client.Stats().Invoked)
		if s.Answered == 0 || s.Recalls == 0 {
			t.Errorf("gateway %d answered %d calls from its copy and was interrupted %d times", i, s.Answered, s.Recalls)
		}
	}
}
