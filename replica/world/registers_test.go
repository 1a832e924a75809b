package world

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"sync"
	"sync/atomic"

	"github.com/anishathalye/porcupine"

	"bfsd/internal/nfsclient"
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
	files [registerFiles]nfs3.FH
	large int // one in so many calls is large
}

func (w *life) newRegisters(rng *rand.Rand) *registers {
	r := &registers{history: &w.history, large: []int{4, 30, 30, 30}[rng.IntN(4)]}
	for i := range r.files {
		made, err := w.mounts[0].Create(w.Context(), w.root, fmt.Sprint("register-", i), nfs3.Guarded, nfs3.Sattr{})
		w.Must(err)
		r.files[i], r.first[i] = made.Object, version{changed: made.Attr.Mtime}
	}
	return r
}

// step writes or reads. Large calls take other ways through gateway and replicas, and soon fill a
// log file.
func (r *registers) step(ctx context.Context, mount *nfsclient.Client, rng *rand.Rand) error {
	file, size := rng.IntN(registerFiles), smallestValue
	if rng.IntN(r.large) == 0 {
		size = world.Span(rng, 100, largestValue)
	}
	if rng.IntN(2) == 0 {
		return r.read(ctx, mount, file, size)
	}
	began := r.clock.Add(1)
	v := value(began<<32 | int64(size))
	res, err := mount.Write(ctx, r.files[file], 0, v.bytes(), nfs3.FileSync)
	if err == nil {
		r.add(file, began, access{true, res.Wcc.Before.Mtime, version{v, res.Wcc.After.Mtime}})
	}
	return err
}

func (r *registers) read(ctx context.Context, mount *nfsclient.Client, file, size int) error {
	began := r.clock.Add(1)
	res, err := mount.Read(ctx, r.files[file], 0, uint32(size))
	if err != nil {
		return err
	}
	var v value
	if len(res.Data) >= smallestValue {
		v = value(binary.BigEndian.Uint64(res.Data))
	}
	if want := v.bytes(); !bytes.HasPrefix(res.Data, want[:min(size, len(want))]) {
		return fmt.Errorf("register %d has only a part of the value %x", file, v)
	}
	r.add(file, began, access{version: version{v, res.Attr.Mtime}})
	return nil
}

func (r *registers) readAll(ctx context.Context, mount *nfsclient.Client) (err error) {
	for file := 0; file < registerFiles && err == nil; file++ {
		err = r.read(ctx, mount, file, largestValue)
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
	changed nfs3.Time
}

// access is a call that has seen or made a version. The answer to a write names the version before
// it, so a write that is lost or repeated shows even if nobody reads it.
type access struct {
	writes   bool
	replaces nfs3.Time
	version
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
			Step: func(state, input, _ any) (bool, any) {
				now, a := state.(version), input.(access)
				if a.writes {
					return a.replaces == now.changed, a.version
				}
				return a.version == now, now
			},
		}
		if !porcupine.CheckOperations(model, calls) {
			return fmt.Errorf("the history of register %d is not linearizable: %v", file, calls)
		}
	}
	return nil
}
