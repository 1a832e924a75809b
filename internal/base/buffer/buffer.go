// Package buffer reuses the memory of large frames. New memory costs more than hashing and
// encrypting what goes into it.
//
// Each user of a buffer's bytes has a hold on it, and releases that once. The last release makes the
// memory available again. A hold that is never released only leaves it to the garbage collector, so
// rare paths need not care. A nil *Buffer stands for ordinary memory: its methods do nothing.
package buffer

import (
	"encoding/binary"
	"sync"
	"sync/atomic"
)

const (
	// Least is the size from which reuse pays.
	Least = 64 << 10
	// Most is the size of the largest buffer that is reused: a MiB of a file, with all around it.
	Most = 1<<20 + 128<<10

	step   = 16 << 10 // between two sizes
	stride = 4 << 10  // between two marks of poison: each page of a file gets one
	poison = 0xdead_f4ee_dead_f4ee
)

var pools [Most/step + 1]sync.Pool // of *[]byte, by size in steps

// Buffer is one use of a piece of memory. Its methods are safe on any goroutine.
type Buffer struct {
	B []byte // valid while the caller has a hold

	memory *[]byte
	holds  atomic.Int32
}

// Get returns a buffer of a size from Least to Most, and a hold on it. Its bytes are arbitrary. For
// other sizes it returns nil.
func Get(size int) *Buffer {
	if size < Least || size > Most {
		return nil
	}
	steps := (size + step - 1) / step
	memory, _ := pools[steps].Get().(*[]byte)
	if memory == nil {
		memory = new(make([]byte, steps*step))
	}
	b := &Buffer{B: (*memory)[:size:size], memory: memory}
	b.holds.Store(1)
	return b
}

// Make is Get for any size. The buffer is nil if the bytes are ordinary memory.
func Make(size int) ([]byte, *Buffer) {
	if b := Get(size); b != nil {
		return b.B, b
	}
	return make([]byte, size), nil
}

// Hold adds a hold, and returns b. The caller must have one already.
func (b *Buffer) Hold() *Buffer {
	if b != nil && b.holds.Add(1) <= 1 {
		panic("buffer: a hold on a released buffer")
	}
	return b
}

// Release ends a hold. The last one spoils every page, so that a late reader fails the next digest,
// and not only when the memory happens to be reused.
func (b *Buffer) Release() {
	if b == nil {
		return
	}
	switch left := b.holds.Add(-1); {
	case left < 0:
		panic("buffer: more releases than holds")
	case left == 0:
		memory := *b.memory
		for at := 0; at < len(memory); at += stride {
			binary.LittleEndian.PutUint64(memory[at:], poison)
		}
		pools[len(memory)/step].Put(b.memory)
	}
}
