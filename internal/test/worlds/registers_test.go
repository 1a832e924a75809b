package worlds

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"sync"
	"sync/atomic"

	"github.com/anishathalye/porcupine"

	"bfsd/internal/test/world"
	"bfsd/nfs/nfs3"
)

const (
	slots         = 3 // programs at one gateway
	registerFiles = 4

	smallestValue, largestValue = 8, 100_000
)

// registers are files whose beginning all programs write and read at the same time.
type registers struct {
	*history
	files [registerFiles]register
	large int // one in so many calls is large
}

// register is a file that can be opened by either version of NFS.
type register struct {
	name   string // its path
	handle nfs3.FH
}

func (w *life) newRegisters(rng *rand.Rand) *registers {
	r := &registers{history: &w.history, large: []int{4, 30, 30, 30}[rng.IntN(4)]}
	c, root := w.Gateways[0].Mount()
	for i := range r.files {
		name := fmt.Sprint("register-", i)
		made, err := c.Create(w.Context(), root, name, nfs3.Guarded, nfs3.Sattr{})
		w.Must(err)
		r.files[i], r.first[i] = register{name, made.Object}, version{changed: stampOf(made.Attr.Mtime)}
	}
	return r
}

// step writes or reads. Large calls take other ways through gateway and replicas, and soon fill a
// log file.
func (r *registers) step(ctx context.Context, m mount, rng *rand.Rand) error {
	file, size := rng.IntN(registerFiles), smallestValue
	if rng.IntN(r.large) == 0 {
		size = world.Span(rng, 100, largestValue)
	}
	if rng.IntN(2) == 0 {
		return r.read(ctx, m, file, size)
	}
	return r.with(ctx, m, file, func(f openFile) error {
		began := r.clock.Add(1)
		v := value(began<<32 | int64(size))
		before, after, err := f.write(ctx, v.bytes())
		if err == nil {
			r.add(file, began, access{writes, before, version{v, after}})
		}
		return err
	})
}

// with opens a register, uses it, and closes it.
func (r *registers) with(ctx context.Context, m mount, file int, use func(openFile) error) error {
	began := r.clock.Add(1)
	f, changed, err := m.open(ctx, r.files[file])
	if err == nil {
		if changed != untold {
			r.add(file, began, access{kind: opens, version: version{changed: changed}})
		}
		err = errors.Join(use(f), f.close(ctx))
	}
	if err != nil {
		return fmt.Errorf("register %d, by %v: %w", file, m, err)
	}
	return nil
}

func (r *registers) read(ctx context.Context, m mount, file, size int) error {
	return r.with(ctx, m, file, func(f openFile) error {
		began := r.clock.Add(1)
		data, changed, err := f.read(ctx, size)
		if err != nil {
			return err
		}
		var v value
		if len(data) >= smallestValue {
			v = value(binary.BigEndian.Uint64(data))
		}
		if want := v.bytes(); !bytes.HasPrefix(data, want[:min(size, len(want))]) {
			return fmt.Errorf("it has only a part of the value %x", v)
		}
		r.add(file, began, access{kind: reads, version: version{v, changed}})
		return nil
	})
}

func (r *registers) readAll(ctx context.Context, m mount) (err error) {
	for file := 0; file < registerFiles && err == nil; file++ {
		err = r.read(ctx, m, file, largestValue)
	}
	return err
}

// value stands for the bytes of one write. Its lower half is their number.
type value uint64

func (v value) bytes() (b []byte) {
	size := min(int(v&math.MaxUint32), largestValue)
	for len(b) < size {
		b = binary.BigEndian.AppendUint64(b, uint64(v)+uint64(len(b)))
	}
	return b[:size]
}

// version is the state of a register.
type version struct {
	value   value
	changed stamp
}

// access is a call that has seen or made a version. A write that is lost or repeated shows even if
// nobody reads it, because each writer learns the version before its own: by NFS 3 from the answer
// to the write, by NFS 4.2 from that to the OPEN before it.
type access struct {
	kind     accessKind
	replaces stamp
	version
}

type accessKind string

const (
	opens  accessKind = "opens"
	reads  accessKind = "reads"
	writes accessKind = "writes"
)

// follows reports whether the call can come in a state, and returns the next one.
func (a access) follows(now version) (bool, version) {
	switch {
	case a.kind == opens:
		return a.changed == now.changed, now
	case a.kind == reads:
		return a.version == now, now
	case a.replaces == untold:
		return a.changed > now.changed, a.version
	}
	return a.replaces == now.changed, a.version
}

// history has the calls on each register.
type history struct {
	first [registerFiles]version
	clock atomic.Int64 // orders the beginnings and ends of calls

	mu    sync.Mutex
	calls [registerFiles][]porcupine.Operation
}

func (h *history) add(file int, began int64, a access) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.calls[file] = append(h.calls[file], porcupine.Operation{Input: a, Call: began, Return: h.clock.Add(1)})
}

func (h *history) check() error {
	for file, calls := range h.calls {
		model := porcupine.Model{
			Init: func() any { return h.first[file] },
			Step: func(state, input, _ any) (bool, any) { return input.(access).follows(state.(version)) },
		}
		if !porcupine.CheckOperations(model, calls) {
			return fmt.Errorf("the history of register %d is not linearizable: %v", file, calls)
		}
	}
	return nil
}
