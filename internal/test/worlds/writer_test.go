package worlds

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"

	"bfsd/internal/test/world"
)

// writer is a team's user at one mount. It writes new files front to back, and saves them in place.
type writer struct {
	*team
	mount     mount
	number    int // among the writers
	named     int // so many names it has made up
	documents []*document
}

const documentsMax = 2 // of a writer

type document struct {
	register
	wanted    []byte
	stored    []byte // between jobs, a prefix of wanted
	madeAfter string // a snapshot; all later ones have the file
}

func (d *document) complete() bool { return len(d.stored) == len(d.wanted) }

// newWriter needs ample space. Its first document is short, and in no snapshot yet.
func (t *team) newWriter(number int, rng *rand.Rand) *writer {
	u := &writer{team: t, mount: t.w.mounts[number], number: number}
	t.w.Must(u.create(t.w.Context(), rng, world.Span(rng, 1000, 30_000), true))
	return u
}

func (u *writer) step(ctx context.Context, rng *rand.Rand) error {
	job, weight := u.writeNew, []int64{besideOthers, alone}[rng.IntN(2)]
	if len(u.documents) > 0 && rng.IntN(2) == 0 {
		job = u.save
	}
	err := u.inTurn(ctx, weight, func() error { return job(ctx, rng, weight == alone) })
	if err != nil {
		return fmt.Errorf("at %s, by %v: %w", u.limit.kind, u.mount, err)
	}
	return nil
}

// writeNew is cp. It may first remove an old file, which frees space during the others' jobs.
func (u *writer) writeNew(ctx context.Context, rng *rand.Rand, isAlone bool) error {
	if len(u.documents) == documentsMax {
		if err := u.mount.remove(ctx, ".", u.documents[0].name); err != nil {
			return err
		}
		u.documents = u.documents[1:]
	}
	return u.create(ctx, rng, world.Span(rng, 20<<10, 200<<10), isAlone)
}

func (u *writer) create(ctx context.Context, rng *rand.Rand, size int, isAlone bool) error {
	u.named++
	name := fmt.Sprint("document-", u.number, "-", u.named)
	handle, err := u.mount.create(ctx, ".", name, 0o644)
	if u.limit.refuses(err) {
		return u.checkNotCreated(ctx, name, isAlone)
	}
	if err != nil {
		return fmt.Errorf("creating %s: %w", name, err)
	}
	d := &document{register: register{name, handle}, wanted: noise(rng.Int(), size), madeAfter: u.clerk.snapshot}
	u.documents = append(u.documents, d)
	return u.resume(ctx, rng, d, isAlone)
}

func (u *writer) checkNotCreated(ctx context.Context, name string, isAlone bool) error {
	u.met.refusedFiles.Add(1)
	sizes, err := u.mount.list(ctx, ".")
	if err != nil {
		return err
	}
	if _, exists := sizes[name]; exists {
		return fmt.Errorf("%s was refused, but exists", name)
	}
	if isAlone {
		return u.limit.checkReached(ctx)
	}
	return nil
}

// save truncates a file, and writes as many other bytes. An empty file is resumed instead.
func (u *writer) save(ctx context.Context, rng *rand.Rand, isAlone bool) (err error) {
	d := u.documents[rng.IntN(len(u.documents))]
	if len(d.stored) == 0 {
		return u.resume(ctx, rng, d, isAlone)
	}
	mustFit := false
	if isAlone {
		mustFit, err = u.exhaustSpace(ctx, rng, d)
		if err != nil {
			return err
		}
	}
	d.wanted = noise(rng.Int(), len(d.stored))
	if err := u.truncate(ctx, d); err != nil {
		return err
	}
	if err := u.resume(ctx, rng, d, isAlone); err != nil {
		return err
	}
	if mustFit && !d.complete() {
		return fmt.Errorf("saving %s at its old size has left %d of %d bytes", d.name, len(d.stored), len(d.wanted))
	}
	return nil
}

// exhaustSpace lowers the limit to the use, and removes a file that the snapshot holds. It reports
// whether a document can still be saved for certain.
func (u *writer) exhaustSpace(ctx context.Context, rng *rand.Rand, d *document) (mustFit bool, err error) {
	if err := errors.Join(u.limit.leave(ctx, 1), u.removeAged(ctx, rng)); err != nil {
		return false, err
	}
	used, _, err := u.limit.use(ctx)
	if err != nil {
		return false, err
	}
	keepsOldPages := u.limit.kind == sizeLimit && d.madeAfter != u.clerk.snapshot
	needed := uint64(len(d.stored) + 2*pageSize) // with the rest of its last page, and its versions
	mustFit = !keepsOldPages || used+needed < u.limit.most+u.limit.most/64
	if mustFit && used > u.limit.most {
		u.met.savesBeyondLimit.Add(1)
	}
	return mustFit, nil
}

func (u *writer) truncate(ctx context.Context, d *document) error {
	f, _, err := u.mount.open(ctx, d.register)
	if err != nil {
		return err
	}
	d.stored = nil
	return errors.Join(f.truncate(ctx), f.close(ctx))
}

// resume writes what a file lacks, as curl -C does, and checks what that leaves.
func (u *writer) resume(ctx context.Context, rng *rand.Rand, d *document, isAlone bool) error {
	ranges := drawRanges(rng, d.wanted, len(d.stored))
	inOrder, err := u.writeBack(ctx, d, ranges, 2+rng.IntN(burstMax-1), isAlone)
	if err != nil {
		return fmt.Errorf("writing %s: %w", d.name, err)
	}
	u.w.Tracef("%s, by %v (alone: %v, in order: %v): %v", d.name, u.mount, isAlone, inOrder, ranges)
	if err := checkContent(ctx, u.w.mounts[rng.IntN(len(u.w.mounts))], d.name, d.stored); err != nil {
		return err
	}
	hasHole := !bytes.HasPrefix(d.wanted, d.stored)
	switch {
	case hasHole && inOrder:
		return fmt.Errorf("a failed job has left a hole in %s: %v", d.name, ranges)
	case hasHole: // no server can keep space for a WRITE that has not arrived
		return u.truncate(ctx, d)
	case d.complete() || !inOrder:
		return nil
	case len(d.stored) > 0:
		u.met.partialFiles.Add(1)
	}
	if isAlone {
		return u.limit.checkReached(ctx)
	}
	return nil
}

// writeBack sends ranges in bursts, and adds what is confirmed to d.stored. A page cache goes on after
// a refusal. That rightly leaves a hole if somebody frees space, so only a job that is alone does it.
func (u *writer) writeBack(ctx context.Context, d *document, ranges []*writeRange, inFlight int, isAlone bool) (inOrder bool, err error) {
	f, _, err := u.mount.open(ctx, d.register)
	if err != nil {
		return false, err
	}
	before := u.mount.reorderings()
	for burst := range slices.Chunk(ranges, inFlight) {
		sendBurst(ctx, f, burst)
		if !isAlone && slices.ContainsFunc(burst, (*writeRange).failed) {
			break
		}
	}
	inOrder = u.mount.reorderings() == before
	for _, r := range ranges {
		if r.failed() && !u.limit.refusesWrite(r.err) {
			return false, r.err
		}
		d.stored = r.appendTo(d.stored)
	}
	return inOrder, f.close(ctx)
}

// resumeAll needs ample space.
func (u *writer) resumeAll(ctx context.Context, rng *rand.Rand) error {
	for _, d := range u.documents {
		if err := u.resume(ctx, rng, d, true); err != nil {
			return err
		}
		if !d.complete() {
			return fmt.Errorf("with ample space, %s gets %d of %d bytes", d.name, len(d.stored), len(d.wanted))
		}
	}
	return nil
}

func checkContent(ctx context.Context, m mount, name string, confirmed []byte) error {
	got, err := m.readFile(ctx, name)
	if err != nil {
		return fmt.Errorf("reading %s by %v: %w", name, m, err)
	}
	if !bytes.Equal(got, confirmed) {
		return fmt.Errorf("%s has %d bytes by %v, which differ from the %d confirmed ones", name, len(got), m, len(confirmed))
	}
	return nil
}
