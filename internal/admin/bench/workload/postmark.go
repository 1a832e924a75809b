package workload

import (
	"context"
	"fmt"
	"math/rand/v2"
	"path"
)

// postmark is a script like PostMark (Katcher, NetApp TR-3022, 1997): a mail server's many small
// files, which are created, appended to and deleted. Create makes a pool of files. A transaction
// creates or deletes a file, then reads one or appends to one, with equal probabilities. Delete
// removes only half of the remaining files, unlike PostMark, so that the others can be verified.
// Data are compared right after a read.
type postmark struct {
	w       Spec
	rng     *rand.Rand
	content content
	pool    []pooled
	made    int
}

// pooled is a file of the pool. Its contents depend only on its number and size.
type pooled struct{ number, size int }

// Size of the pool and number of transactions per unit of scale. File sizes are those of TOCS 20(4)
// §8.
const (
	poolFilesPerScale    = 50 // in one directory
	transactionsPerScale = 100
	poolFileBytesMin     = 512
	poolFileBytesMax     = 16 << 10
)

func newPostmark(w Spec) *postmark {
	return &postmark{w: w, rng: rand.New(rand.NewPCG(w.Seed, poolFilesPerScale)), content: NewContent(w.Seed)}
}

func (m *postmark) size() (files int, bytes int64) {
	files = poolFilesPerScale * m.w.Scale
	return files, int64(files) * (poolFileBytesMin + poolFileBytesMax) / 2
}

func (m *postmark) run(ctx context.Context, r *phaseRun, p Phase) (float64, error) {
	switch p {
	case PhaseCreate:
		return m.createPool(ctx, r)
	case PhaseTransactions:
		n := transactionsPerScale * m.w.Scale
		return float64(n), r.each(ctx, p, n, func(int) error { return m.transact(r) })
	case PhaseDelete:
		half := (len(m.pool) + 1) / 2
		return float64(half), r.each(ctx, p, half, func(i int) error { return m.remove(r, i) })
	default:
		panic("postmark has no phase " + p)
	}
}

func (m *postmark) createPool(ctx context.Context, r *phaseRun) (float64, error) {
	for i := range m.w.Scale {
		name := poolDir(r.root, i)
		if err := r.timed("mkdir", name, func() error { return r.fs.Mkdir(name) }); err != nil {
			return 0, err
		}
	}
	n := poolFilesPerScale * m.w.Scale
	return float64(n), r.each(ctx, PhaseCreate, n, func(int) error { return m.create(r) })
}

// transact takes all decisions from the generator, so that the verification, which has no file
// system to ask, can repeat them.
func (m *postmark) transact(r *phaseRun) error {
	var err error
	if m.rng.IntN(2) == 0 || len(m.pool) == 0 {
		err = m.create(r)
	} else {
		err = m.remove(r, m.rng.IntN(len(m.pool)))
	}
	if err != nil || len(m.pool) == 0 {
		return err
	}
	i := m.rng.IntN(len(m.pool))
	if m.rng.IntN(2) == 0 {
		return m.read(r, m.pool[i])
	}
	return m.grow(r, i)
}

func (m *postmark) create(r *phaseRun) error {
	f := pooled{m.made, poolFileBytesMin + m.rng.IntN(poolFileBytesMax-poolFileBytesMin+1)}
	m.made++
	m.pool = append(m.pool, f)
	return m.timed(r, "create", f, func(name string) error { return r.fs.WriteFile(name, m.data(f)) })
}

func (m *postmark) remove(r *phaseRun, i int) error {
	f := m.pool[i]
	m.pool[i] = m.pool[len(m.pool)-1]
	m.pool = m.pool[:len(m.pool)-1]
	return m.timed(r, "remove", f, func(name string) error { return r.fs.Remove(name) })
}

func (m *postmark) read(r *phaseRun, f pooled) error {
	return m.timed(r, "read", f, func(name string) error {
		data, err := r.fs.ReadFile(name)
		if err != nil {
			return err
		}
		return same(data, m.data(f))
	})
}

// grow appends to a file. As in PostMark, a file of the largest size stays as it is.
func (m *postmark) grow(r *phaseRun, i int) error {
	f := &m.pool[i]
	before := f.size
	f.size = min(f.size+1+m.rng.IntN(poolFileBytesMax-poolFileBytesMin), poolFileBytesMax)
	if f.size == before {
		return nil
	}
	return m.timed(r, "append", *f, func(name string) error { return r.fs.Append(name, m.data(*f)[before:]) })
}

func (m *postmark) data(f pooled) []byte { return m.content.prefix(f.number, f.size) }

// timed does something to a file of the pool.
func (m *postmark) timed(r *phaseRun, op string, f pooled, do func(name string) error) error {
	name := m.name(r.root, f)
	return r.timed(op, name, func() error { return do(name) })
}

func poolDir(root string, i int) string { return path.Join(root, fmt.Sprintf("pool%04d", i)) }

func (m *postmark) name(root string, f pooled) string {
	return path.Join(poolDir(root, f.number%m.w.Scale), fmt.Sprintf("mail%06d", f.number))
}

// replay repeats the decisions without a file system, up to the last phase.
func (m *postmark) replay() {
	dry := &phaseRun{tell: func(Mark) {}}
	for _, p := range m.w.Kind().Names() {
		if m.w.Needs(p) {
			_, _ = m.run(context.Background(), dry, p) // nothing can fail without a file system
		}
	}
}

func (m *postmark) verify(ctx context.Context, fs FileSystem, root string) (v Verification, err error) {
	m.replay()
	err = m.verifyPool(ctx, fs, root, &v)
	return v, err
}

func (m *postmark) verifyPool(ctx context.Context, fs FileSystem, root string, v *Verification) error {
	names := make([][]string, m.w.Scale)
	for _, f := range m.pool {
		dir := f.number % m.w.Scale
		names[dir] = append(names[dir], path.Base(m.name(root, f)))
	}
	for i, want := range names {
		if err := verifyDir(fs, poolDir(root, i), want); err != nil {
			return err
		}
	}
	for _, f := range m.pool {
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := v.file(fs, m.name(root, f), func(data []byte) error { return same(data, m.data(f)) }); err != nil {
			return err
		}
	}
	return nil
}
