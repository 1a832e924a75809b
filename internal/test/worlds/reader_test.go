package worlds

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"bfsd/internal/client/nfsclient"
	"bfsd/internal/test/world"
	"bfsd/nfs/nfs3"
)

// versions checks that answers are linearizable. There is one change at a time, so each answer must
// be that of a version which has begun, and no older than one that was known before its question.
type versions struct {
	mu        sync.Mutex
	all       []*model
	known     int        // a change or an answer has shown this version
	questions []question // those whose answers have changed
}

func (v *versions) last() *model {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.all[len(v.all)-1]
}

// begin lets answers show another version, and returns its number.
func (v *versions) begin(next *model) int {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.all = append(v.all, next)
	return len(v.all) - 1
}

// end requires the last version from now on. It may have gained a handle.
func (v *versions) end(last *model, changed []question) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.known = len(v.all) - 1
	v.all[v.known], v.questions = last, append(v.questions, changed...)
}

func (v *versions) oldest() (int, *model) {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.known, v.all[v.known]
}

// check takes what oldest has returned before the question.
func (v *versions) check(q question, got string, oldest int) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	var right []string
	for i := oldest; i < len(v.all); i++ {
		want := v.all[i].answer(q)
		if want == got || want == anything {
			v.known = max(v.known, i)
			return nil
		}
		right = append(right, want)
	}
	return fmt.Errorf("%v is not linearizable: it gets %q, but the versions from %d on have %q", q, got, oldest, right)
}

// reader asks a gateway about the editor's files, by NFS 3 from the gateway's machine. Any goroutine
// may use it.
type reader struct {
	*editor
	gateway *world.Gateway
	mortal  bool                             // faults kill the gateway
	client  atomic.Pointer[nfsclient.Client] // nil: no connection
}

// step repeats a question that an earlier change has concerned, more often a late one.
func (r *reader) step(ctx context.Context, rng *rand.Rand) error {
	r.versions.mu.Lock()
	questions := r.versions.questions
	r.versions.mu.Unlock()
	if len(questions) == 0 {
		return nil
	}
	return r.ask(ctx, asClientsAsk(questions[len(questions)-1-rng.IntN(1+rng.IntN(len(questions)))])...)
}

// asClientsAsk puts a GETATTR before a READ. A cache keeps no contents without the attributes.
func asClientsAsk(questions ...question) (calls []question) {
	for _, q := range questions {
		if q.proc == nfs3.ProcRead {
			calls = append(calls, question{proc: nfs3.ProcGetAttr, inode: q.inode})
		}
		calls = append(calls, q)
	}
	return calls
}

// follow asks before a change that begins after lead, while that runs, and at once when it is done.
func (r *reader) follow(ctx context.Context, rng *rand.Rand, questions []question, lead time.Duration, done <-chan struct{}) error {
	begins := time.Now().Add(lead)
	early, during := time.Duration(rng.Int64N(int64(lead))), world.Span(rng, 300*time.Microsecond, 50*time.Millisecond)
	for _, at := range []time.Duration{-lead, -early, during} {
		select {
		case <-done:
			return r.ask(ctx, questions...)
		case <-time.After(time.Until(begins.Add(at))):
		}
		if err := r.ask(ctx, questions...); err != nil {
			return err
		}
	}
	<-done
	return r.ask(ctx, questions...)
}

func (r *reader) ask(ctx context.Context, questions ...question) error {
	for _, q := range questions {
		c, err := r.connect(ctx)
		if err != nil {
			return r.lost(nil, err)
		}
		began := time.Now()
		oldest, m := r.versions.oldest()
		got, err := r.call(ctx, c, q, m.inodes[q.inode])
		status, answered := nfsclient.Status(err)
		switch {
		case !answered:
			return r.lost(c, err)
		case status == nfs3.ErrStale:
			got = removed
		case status != nfs3.OK:
			got = status.String()
		}
		took := time.Since(began)
		if err := r.versions.check(q, got, oldest); err != nil {
			return fmt.Errorf("at %s, in %v: %w", r.gateway.Name, took, err)
		}
		r.hits.count(r.kindsOf(q, m, status), took < cachedWithin)
	}
	return nil
}

// kindsOf names the counts to which an answer belongs: its procedure, and the cases for which a
// cache needs more than for a plain file below the export "/".
func (r *reader) kindsOf(q question, m *model, status nfs3.Status) []string {
	kinds := []string{q.proc.String()}
	if r.w.layout.home != "/" {
		kinds = append(kinds, "below an export")
	}
	exportRoot := q.inode == m.exported || q.inode == m.nested
	if q.inode == rootDir {
		exportRoot = r.w.layout.exportsHome()
	}
	switch {
	case m.links(q.inode) > 1:
		kinds = append(kinds, "hard links")
	case status == nfs3.ErrNoEnt:
		kinds = append(kinds, "missing names")
	case q.proc == nfs3.ProcReadDirPlus && exportRoot:
		kinds = append(kinds, rootListings)
	}
	return kinds
}

func (r *reader) connect(ctx context.Context) (*nfsclient.Client, error) {
	if c := r.client.Load(); c != nil {
		return c, nil
	}
	conn, err := r.gateway.Machine.Start().Dial(ctx, r.gateway.NFS)
	if err != nil {
		return nil, err
	}
	c := nfsclient.New(conn)
	context.AfterFunc(r.w.T.Context(), func() { c.Close() })
	r.client.Store(c)
	return c, nil
}

// lost handles a call without an answer.
func (r *reader) lost(c *nfsclient.Client, err error) error {
	r.client.CompareAndSwap(c, nil)
	if r.mortal {
		return nil
	}
	return fmt.Errorf("at %s: %w", r.gateway.Name, err)
}

func describe(a *nfs3.Fattr) string {
	switch {
	case a == nil:
		return "no attributes"
	case a.Type == nfs3.TypeDir:
		return describeDir(a.FileID, a.Mode)
	}
	return describeFile(a.Nlink, a.Mode, a.Size)
}

// call makes one call, and returns its answer in the words of the model.
func (r *reader) call(ctx context.Context, c *nfsclient.Client, q question, n inode) (string, error) {
	c = c.As(0, 0)
	if q.stranger {
		c = c.As(1000, 1000)
	}
	switch q.proc {
	case nfs3.ProcGetAttr:
		res, err := c.GetAttr(ctx, n.handle)
		if err != nil {
			return "", err
		}
		return describe(&res.Attr), nil
	case nfs3.ProcAccess:
		res, err := c.Access(ctx, n.handle, nfs3.AccessRead)
		return fmt.Sprint(err == nil && res.Access != 0), err
	case nfs3.ProcRead:
		res, err := c.Read(ctx, n.handle, 0, 32<<10)
		if err != nil {
			return "", err
		}
		return describeContent(res.Data), nil
	case nfs3.ProcLookup:
		res, err := c.Lookup(ctx, n.handle, q.name)
		if err != nil {
			return "", err
		}
		return describe(res.Attr), nil
	default:
		entries, err := listOnce(ctx, c, n)
		listing := map[string]string{}
		for _, e := range entries {
			if _, aged := r.first.names[entry{q.inode, e.Name}]; aged || strings.HasPrefix(e.Name, newName) {
				listing[e.Name] = describe(e.Attr)
			}
		}
		return fmt.Sprint(listing), err
	}
}

// listOnce makes one call, which gets all entries unless the directory is crowded.
func listOnce(ctx context.Context, c *nfsclient.Client, dir inode) ([]nfs3.Entry, error) {
	size := uint32(32 << 10)
	if dir.crowded {
		size = 4 << 10
	}
	res, err := c.ReadDirPlus(ctx, dir.handle, 0, [nfs3.CookieVerfSize]byte{}, size, size)
	if err != nil {
		return nil, err
	}
	return res.Entries, nil
}

// cachedWithin tells a cache's answers from others: no replica is that near.
const cachedWithin = 100 * time.Microsecond

const rootListings = "listings of an export's root"

// hits counts the readers' answers in a run of worlds.
type hits struct {
	mu          sync.Mutex
	all, cached map[string]int
}

func newHits() *hits { return &hits{all: map[string]int{}, cached: map[string]int{}} }

func (h *hits) count(kinds []string, cached bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, kind := range kinds {
		h.all[kind]++
		if cached {
			h.cached[kind]++
		}
	}
}

// check fails if so few answers came from the caches that the worlds say little about them. It
// judges a kind of call only if chance cannot explain that.
func (h *hits) check(t *testing.T) {
	t.Helper()
	for _, kind := range slices.Sorted(maps.Keys(h.all)) {
		enoughCalls, leastPercent := 500, 10
		if kind == pageReads {
			enoughCalls = 2000 // one world makes hundreds, whose share depends on its faults
		}
		if kind == rootListings {
			leastPercent = 3 // the shared files lie in most of them, and keep changing
		}
		percent := 100 * h.cached[kind] / h.all[kind]
		t.Logf("%v: the caches answered %d%% of %d calls", kind, percent, h.all[kind])
		if h.all[kind] >= enoughCalls && percent < leastPercent {
			t.Errorf("%v: want that the caches answer at least %d%% of the calls", kind, leastPercent)
		}
	}
}
