package fsstate

import (
	"bytes"
	"math"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"

	"bfsd/fsstate/fsop"
)

// largeCopied makes a file of n bytes, and a cache that knows its attributes. always lets the cache take everything.
func largeCopied(t *testing.T, n int) (w *world, c *Cache, file fsop.Handle) {
	t.Helper()
	w = newWorld(t, Config{FeatureLevel: fsop.LevelNewest})
	file = w.fs.Apply(&fsop.Op{Args: &fsop.Create{Dir: w.root(), Name: "file"}}, 1).(*fsop.CreateResult).Object
	data := make([]byte, n)
	rng := rand.New(rand.NewPCG(1, 1))
	for i := range data {
		data[i] = byte(rng.Uint32())
	}
	for at := 0; at < n; at += fsop.IOMax {
		w.fs.Apply(&fsop.Op{Args: &fsop.Write{Object: file, Offset: uint64(at), Data: data[at:min(n, at+fsop.IOMax)]}}, 2)
	}
	c = NewCache()
	ask := &fsop.Fill{Object: file, Begin: true}
	c.Fill(ask, w.fs.view().observe(fsop.FirstGateway, ask), always)
	return w, c, file
}

func always(uint64) bool { return true }

func TestACacheAnswersReadsFromPieces(t *testing.T) {
	const piece, size = 128 << 10, 1<<20 + 100
	w, c, file := largeCopied(t, size)
	query := func(offset uint64, count uint32) (op *fsop.Op, result []byte) {
		op = &fsop.Op{Args: &fsop.Read{Object: file, Offset: offset, Count: count}}
		result, _ = w.fs.QueryFrom(fsop.FirstGateway, fsop.EncodeOp(op))
		return op, result
	}
	same := func(r fsop.Result, want []byte) bool { return r != nil && bytes.Equal(fsop.EncodeResult(r), want) }
	for _, at := range []uint64{2, 1, 4, 8} { // the last has 100 bytes
		r, _ := w.fs.Ask(fsop.FirstGateway, &fsop.Op{Args: &fsop.Read{Object: file, Offset: at * piece, Count: piece}})
		c.LearnPiece(&fsop.Read{Object: file, Offset: at * piece, Count: piece}, r.(*fsop.ReadResult), always)
	}
	for _, test := range []struct {
		name   string
		offset uint64
		count  uint32
		known  bool
	}{
		{"one piece", piece, piece, true},
		{"two pieces", piece, 2 * piece, true},
		{"from the middle of one to that of another", piece + 5, piece + 1000, true},
		{"up to the end", 8 * piece, piece, true},
		{"beyond the end", size + 5, 5, true},
		{"before all pieces", 0, piece, false},
		{"beyond a piece", 2 * piece, piece + 1, false},
		{"between pieces", 3 * piece, 10, false},
	} {
		op, want := query(test.offset, test.count)
		got := c.Attempt(fsop.FirstGateway, op).Result
		switch {
		case !test.known && got != nil:
			t.Errorf("%s: the cache answers, but lacks bytes", test.name)
		case test.known && !same(got, want):
			t.Errorf("%s: the cache does not answer like the file system", test.name)
		}
	}

	// A change of the attributes shows in the answer, and a write ends its own page.
	change := func(args fsop.Args) {
		op := &fsop.Op{Args: args}
		w.fs.ExecuteOwn(fsop.EncodeOp(op), 3)
		_, _, what := w.fs.Effects(true)
		c.Apply(op, what, func(uint64) Taking { return Take }, func(uint64) {})
	}
	mode := uint32(0o600)
	change(&fsop.SetAttr{Object: file, Set: fsop.SetAttrs{Mode: &mode}})
	op, want := query(piece, piece)
	if got := c.Attempt(fsop.FirstGateway, op).Result; !same(got, want) {
		t.Error("after a change of the file's mode, the cache does not answer like the file system")
	}
	change(&fsop.Write{Object: file, Offset: piece, Data: []byte("new")})
	if got := c.Attempt(fsop.FirstGateway, op).Result; got != nil {
		t.Error("after a write, the cache answers from old pieces")
	}
	op, want = query(piece+fsop.PageSize, piece)
	if got := c.Attempt(fsop.FirstGateway, op).Result; !same(got, want) {
		t.Error("after a write, the cache does not answer about the other pages like the file system")
	}
	change(&fsop.Deallocate{Object: file, Offset: 2 * piece, Length: 1})
	if got := c.Attempt(fsop.FirstGateway, op).Result; got != nil {
		t.Error("after a hole was punched, the cache answers from old pieces")
	}
}

func TestABundleTakesThePagesOfAllItsWrites(t *testing.T) {
	w, c, file := largeCopied(t, fsop.IOMax)
	all := &fsop.Read{Object: file, Count: fsop.IOMax}
	r, _ := w.fs.Ask(fsop.FirstGateway, &fsop.Op{Args: all})
	c.LearnPiece(all, r.(*fsop.ReadResult), always)
	var writes []*fsop.Op
	for _, offset := range []uint64{7 * fsop.PageSize, math.MaxUint64, 3*fsop.PageSize - 1} { // the second fails
		writes = append(writes, &fsop.Op{Args: &fsop.Write{Object: file, Offset: offset, Data: []byte("new")}})
	}
	request, _ := fsop.AppendBundle(nil, writes, new(fsop.Order))
	w.fs.ExecuteOwn(request, 3)
	_, _, what := w.fs.Effects(true)
	c.Apply(fsop.Bundle(writes), what, func(uint64) Taking { return Take }, func(uint64) {})
	var gone []uint64
	for number := range uint64(fsop.IOMax / fsop.PageSize) {
		if !c.HasPiece(file.Ino, number*fsop.PageSize, (number+1)*fsop.PageSize) {
			gone = append(gone, number)
		}
	}
	if want := []uint64{2, 3, 7}; !slices.Equal(gone, want) {
		t.Errorf("the pages %v are gone, want %v", gone, want)
	}
}

// A front end asks its cache first for each piece of a large file. A miss must not make as much garbage as the read itself.
func TestAMissTakesNoRoomForItsResult(t *testing.T) {
	w, c, file := largeCopied(t, 2*fsop.IOMax)
	first := &fsop.Read{Object: file, Offset: 0, Count: fsop.IOMax}
	r, _ := w.fs.Ask(fsop.FirstGateway, &fsop.Op{Args: first})
	c.LearnPiece(first, r.(*fsop.ReadResult), always)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	got := c.Attempt(fsop.FirstGateway, &fsop.Op{Args: &fsop.Read{Object: file, Offset: fsop.IOMax / 2, Count: fsop.IOMax}}).Result
	runtime.ReadMemStats(&after)
	if taken := after.TotalAlloc - before.TotalAlloc; got != nil || taken > fsop.IOMax/2 {
		t.Errorf("the cache answers: %t, and takes %d bytes", got != nil, taken)
	}
}

// Reads of many large files must not fill a front end's memory.
func TestACacheKeepsFewPieces(t *testing.T) {
	_, c, file := largeCopied(t, 1<<20)
	for i := range 3 * AheadMax / fsop.IOMax {
		result := &fsop.ReadResult{Attr: &fsop.Attr{Type: fsop.TypeRegular, Nlink: 1, Size: 1 << 30}, Data: make([]byte, fsop.IOMax)}
		c.LearnPiece(&fsop.Read{Object: file, Offset: uint64(i) * fsop.IOMax, Count: fsop.IOMax}, result, always)
	}
	if size := c.PieceBytes(); size > AheadMax || size < AheadMax/2 {
		t.Errorf("the cache keeps %d bytes, want almost %d", size, AheadMax)
	}
}
