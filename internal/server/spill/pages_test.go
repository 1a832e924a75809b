package spill

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"bfsd/internal/base/tree"
	"bfsd/internal/test/kit"
)

// value makes a page that nobody else has.
func value(seed uint64, size int) []byte {
	b := make([]byte, size)
	rng := rand.New(rand.NewPCG(seed, 1))
	for i := range b {
		b[i] = byte(rng.Uint32())
	}
	return b
}

// Pages of a file that lie one after the other are read together.
func TestARowIsReadAtOnce(t *testing.T) {
	content := value(1, 100*tree.ValueMax+3000)
	p := In(bytes.NewReader(content), Place{})
	defer p.Close()
	for at := 0; at < len(content); at += tree.ValueMax {
		if err := p.Keep(tree.Key{Hi: 9, Lo: uint64(at/tree.ValueMax + 5)}.Append(nil), content[at:min(at+tree.ValueMax, len(content))], int64(at)); err != nil {
			t.Fatal(err)
		}
	}
	var got []byte
	for from := uint64(5); len(got) < len(content); {
		before := from
		if _, err := p.Pairs(0, tree.Key{Hi: 9, Lo: from}.Append(nil), tree.Key{Hi: 10}.Append(nil), func(key, value []byte) bool {
			if k := tree.ParseKey(key); k != (tree.Key{Hi: 9, Lo: from}) {
				t.Errorf("key %v, want %d", k, from)
			}
			got = append(got, value...)
			from++
			return true
		}); err != nil || from < before+37 {
			t.Fatalf("from page %d on came %d: %v", before, from-before, err)
		}
	}
	if !bytes.Equal(got, content) {
		t.Error("the content differs")
	}
}

// Users' files lie in the temporary one: only this user can read it, and it has no name.
func TestNothingStaysBehind(t *testing.T) {
	dir := t.TempDir()
	p := Beside(Place{Output: dir})
	if err := errors.Join(p.Put(tree.Key{Hi: 1, Lo: 1}.Append(nil), value(1, tree.ValueMax)), p.flush(), p.Commit(), p.db.Flush()); err != nil {
		t.Fatal(err)
	}
	info, err := p.temp.file.Stat()
	if err != nil || info.Mode() != 0o600 || info.Sys().(*syscall.Stat_t).Nlink != 0 {
		t.Errorf("the file is %+v: %v", info, err)
	}
	if names, err := os.ReadDir(dir); err != nil || len(names) > 0 {
		t.Errorf("%v lies there: %v", names, err)
	}
	if err := p.Close(); err != nil {
		t.Error(err)
	}
}

// The error names the place, and what it lacks.
func TestAFullDiskIsReported(t *testing.T) {
	full, err := os.OpenFile("/dev/full", os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	p := Beside(Place{Output: "/some/where"})
	p.temp.file = full
	for i := uint64(1); err == nil && i < 1000; i++ {
		err = p.Put(tree.Key{Hi: 1, Lo: i}.Append(nil), value(i, tree.ValueMax))
	}
	if !errors.Is(err, syscall.ENOSPC) || !strings.Contains(err.Error(), "in /some/where") {
		t.Errorf("%v", err)
	}
	missing := Beside(Place{Output: filepath.Join(t.TempDir(), "none")})
	if err := errors.Join(missing.Put(tree.Key{Hi: 1, Lo: 1}.Append(nil), value(1, tree.ValueMax)), missing.flush()); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("%v", err)
	}
}

func TestReplacedAndReleasedPagesLeaveTheDisk(t *testing.T) {
	p := Beside(Place{Output: t.TempDir()})
	defer p.Close()
	const pages = 1000
	pair := func(n uint64) (key, page []byte) {
		return tree.Key{Hi: n / 100, Lo: n}.Append(nil), value(n, tree.ValueMax-int(n%7/6))
	}
	for n := range uint64(2 * pages) {
		if err := errors.Join(p.Put(pair(n%pages)), p.Commit()); err != nil {
			t.Fatal(err)
		}
	}
	for n := range uint64(pages) {
		key, want := pair(n)
		same := false
		if _, err := p.Pairs(0, key, key, func(_, got []byte) bool { same = bytes.Equal(got, want); return false }); err != nil || !same {
			t.Fatalf("page %d has gone with those before it: %v", n, err)
		}
		p.Release(key, want)
	}
	if info, err := p.temp.file.Stat(); err != nil || runtime.GOOS == "linux" && info.Sys().(*syscall.Stat_t).Blocks*512 > 2*together*tree.ValueMax {
		t.Errorf("the file is still %+v: %v", info, err)
	}
}

// Pages from before and after Pack lie in one file. Freeing some must leave their neighbours, with
// which they share blocks.
func TestPackedPagesComeBackAndTakeLittleSpace(t *testing.T) {
	p := Beside(Place{Output: t.TempDir()})
	defer p.Close()
	const plain, pages = 10, 1000
	pair := func(n uint64) (key, page []byte) {
		page = make([]byte, tree.ValueMax-int(n%7/6))
		random := 100
		if n%100 == 50 {
			random = len(page)
		}
		copy(page, value(n, random))
		return tree.Key{Hi: n / 100, Lo: n}.Append(nil), page
	}
	for n := range uint64(pages) {
		if n == plain {
			kit.Must(t, p.Pack())
		}
		kit.Must(t, p.Put(pair(n)))
	}
	kit.Must(t, p.flush())
	given, kept := p.Packed()
	if p.temp.end > pages*tree.ValueMax/10 || kept > uint64(p.temp.end) || given < (pages-plain)*(tree.ValueMax-1) {
		t.Errorf("the file has %d bytes; %d were counted for %d", p.temp.end, kept, given)
	}
	last, _ := pair(pages)
	for n := uint64(0); n < pages; {
		from, _ := pair(n)
		before := n
		_, err := p.Pairs(0, from, last, func(gotKey, got []byte) bool {
			key, want := pair(n)
			if !bytes.Equal(gotKey, key) || !bytes.Equal(got, want) {
				t.Fatalf("page %d differs", n)
			}
			n++
			return true
		})
		if err != nil || n == before {
			t.Fatalf("page %d is missing: %v", n, err)
		}
		to, _ := pair(n - 1)
		kit.Must(t, p.free(from, to))
	}
}

// A scan reuses the iterator of the last one, but none that is older than a commit.
func TestAScanSeesEachCommit(t *testing.T) {
	x := newIndex(Place{Output: t.TempDir()})
	defer x.Close()
	add := func(key byte) { kit.Must(t, errors.Join(x.PutRecord([]byte{key}, []byte{key}), x.Commit())) }
	count := func(meanwhile func()) (n int) {
		kit.Must(t, x.scan(prefixRecord, []byte{0}, []byte{9}, func(_, _ []byte) bool { n++; meanwhile(); return true }))
		return n
	}
	add(1)
	count(func() { add(2) })
	during := count(func() {})
	add(3)
	if after := count(func() {}); during != 2 || after != 3 {
		t.Errorf("scans found %d and %d records, want 2 and 3", during, after)
	}
}
