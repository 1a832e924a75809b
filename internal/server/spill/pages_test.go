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

	"bfsd/internal/core/tree"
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
	p := In(bytes.NewReader(content), t.TempDir())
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
	p := Beside(dir)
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
	p := Beside("/some/where")
	p.temp.file = full
	for i := uint64(1); err == nil && i < 1000; i++ {
		err = p.Put(tree.Key{Hi: 1, Lo: i}.Append(nil), value(i, tree.ValueMax))
	}
	if !errors.Is(err, syscall.ENOSPC) || !strings.Contains(err.Error(), "in /some/where") {
		t.Errorf("%v", err)
	}
	missing := Beside(filepath.Join(t.TempDir(), "none"))
	if err := errors.Join(missing.Put(tree.Key{Hi: 1, Lo: 1}.Append(nil), value(1, tree.ValueMax)), missing.flush()); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("%v", err)
	}
}

func TestReplacedAndReleasedPagesLeaveTheDisk(t *testing.T) {
	p := Beside(t.TempDir())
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

func TestTheIndexWorksWithAndWithoutADisk(t *testing.T) {
	for dir, moved := range map[string]int{t.TempDir(): 1, filepath.Join(t.TempDir(), "none"): 0} {
		x, key, got := newIndex(dir), []byte("key"), ""
		err := errors.Join(x.PutRecord(key, []byte("record")), x.Commit(), x.db.Flush())
		_, unread := x.Records(0, key, key, func(_, record []byte) bool { got = string(record); return true })
		if err = errors.Join(err, unread, x.Close()); err != nil || got != "record" || len(x.disk.moved) != moved {
			t.Errorf("%q from %d tables on the disk, want %d: %v", got, len(x.disk.moved), moved, err)
		}
	}
}
