package spill

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"bfsd/internal/tree"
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

// all returns the values of a key.
func all(t *testing.T, p *Pages, k tree.Key) (values [][]byte) {
	t.Helper()
	for version := uint64(0); ; {
		older, err := p.Pairs(version, k.Append(nil), k.Append(nil), func(key, value []byte) bool {
			if tree.ParseKey(key) == k {
				values = append(values, bytes.Clone(value))
			}
			return true
		})
		if err != nil {
			t.Fatal(err)
		}
		if version = older; older == 0 {
			return values
		}
	}
}

func has(values [][]byte, v []byte) bool {
	return slices.ContainsFunc(values, func(w []byte) bool { return bytes.Equal(v, w) })
}

// Several states of files with holes and short pages are put there, one after the other, some of them in part. Each value is found, and none
// is written twice.
func TestEachStateIsFound(t *testing.T) {
	p := Beside(t.TempDir())
	defer p.Close()
	rng := rand.New(rand.NewPCG(1, 2))
	want := map[tree.Key][][]byte{} // the newest last
	state, written := map[tree.Key]uint64{}, 0
	for round := range uint64(20) {
		last := rng.Uint64N(30) + 1 // a copy that ended early
		for ino := uint64(1); ino <= last; ino++ {
			for page := range uint64(40) {
				k := tree.Key{Hi: ino, Lo: page + 1}
				if rng.IntN(10) == 0 {
					state[k] = rng.Uint64() >> 1 // changed
				}
				if state[k]%3 == 0 {
					continue // a hole
				}
				v := value(state[k], []int{tree.ValueMax, tree.PageMin + 7, tree.PageMin - 1}[state[k]%7%3])
				if err := p.Put(k.Append(nil), v); err != nil {
					t.Fatal(err)
				}
				if len(v) < tree.PageMin {
					continue
				}
				if !has(want[k], v) {
					written += len(v)
				}
				want[k] = append(want[k], v)
			}
		}
		for k, values := range want {
			got := all(t, p, k)
			for _, v := range values {
				if !has(got, v) {
					t.Fatalf("round %d: a value at %v is lost; %d are there", round, k, len(got))
				}
			}
		}
	}
	if p.end != int64(written) {
		t.Errorf("%d bytes are in the file, want %d", p.end, written)
	}
}

// Pages of a file that lie one after the other are read together.
func TestARowIsReadAtOnce(t *testing.T) {
	content := value(1, 100*tree.ValueMax+3000)
	p := In(bytes.NewReader(content))
	for at := 0; at < len(content); at += tree.ValueMax {
		if err := p.Keep(tree.Key{Hi: 9, Lo: uint64(at/tree.ValueMax + 5)}.Append(nil), content[at:min(at+tree.ValueMax, len(content))], int64(at)); err != nil {
			t.Fatal(err)
		}
	}
	if len(p.runs) != 1 {
		t.Errorf("%d runs", len(p.runs))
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
	if err := p.Put(tree.Key{Hi: 1, Lo: 1}.Append(nil), value(1, tree.ValueMax)); err != nil {
		t.Fatal(err)
	}
	info, err := p.temp.Stat()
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
	p.temp, p.file = full, full
	for i := uint64(1); err == nil && i < 1000; i++ {
		err = p.Put(tree.Key{Hi: 1, Lo: i}.Append(nil), value(i, tree.ValueMax))
	}
	if !errors.Is(err, syscall.ENOSPC) || !strings.Contains(err.Error(), "in /some/where") {
		t.Errorf("%v", err)
	}
	missing := Beside(filepath.Join(t.TempDir(), "none"))
	if err := missing.Put(tree.Key{Hi: 1, Lo: 1}.Append(nil), value(1, tree.ValueMax)); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("%v", err)
	}
}
