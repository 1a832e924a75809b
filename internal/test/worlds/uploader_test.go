package worlds

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"bfsd/internal/test/tier"
	"bfsd/internal/test/world"
)

const (
	uploadMax     = 3 << 20 // bytes
	uploadsMax    = 2       // in a world
	uploadPause   = time.Second
	powerCutsMax  = 2     // in an upload
	narrowUplink  = 2.4e6 // bytes per second
	watcherPause  = 2 * time.Millisecond
	watcherLength = 256 << 10 // of a READ
)

// uploads holds for half of all seeds, whatever else they draw.
func uploads(seed uint64) bool { return rand.New(rand.NewPCG(seed, 5)).IntN(2) == 0 }

// uploader writes new files front to back from a host of its own, which loses its power meanwhile.
// Worlds have the latest feature level, so the files must never have a hole.
type uploader struct {
	w       *life
	own     *world.Gateway // on its host
	uid     uint32
	refused func(error) bool // reports whether a WRITE has met the world's limit
	left    int              // uploads
	boots   int

	// nconnect makes it mount its own gateway by several connections, whose WRITEs overtake each other.
	// Another host's gateway would outlive a power cut, and execute the WRITEs behind a lost one.
	nconnect bool
}

// upload is one file.
type upload struct {
	register
	content []byte
	uplink  float64 // bytes per second
}

func (w *life) newUploader(uid uint32) *uploader {
	own := w.AddGateway(w.Identity(uploaderKey))
	return &uploader{w: w, own: own, uid: uid, refused: func(error) bool { return false }, left: uploadsMax}
}

func (u *uploader) step(ctx context.Context, rng *rand.Rand) error {
	if u.left == 0 {
		return nil
	}
	u.left--
	up := &upload{content: noise(rng.Int(), world.Span(rng, uploadMax/8, uploadMax)), uplink: world.Span(rng, narrowUplink, gigabit)}
	up.name = fmt.Sprint("upload-", u.left)
	handle, err := u.w.mounts[0].create(ctx, ".", up.name, 0o666)
	if err != nil {
		return fmt.Errorf("creating %s: %w", up.name, err)
	}
	up.handle = handle
	if err := u.sendWatched(ctx, rng, up); err != nil {
		return fmt.Errorf("%s: %w", up.name, err)
	}
	return u.w.mounts[0].remove(ctx, ".", up.name)
}

// sendWatched uploads while a reader at each of the other hosts follows the file.
func (u *uploader) sendWatched(ctx context.Context, rng *rand.Rand, up *upload) error {
	var watchers sync.WaitGroup
	sent, seen := make(chan struct{}), make([]error, len(u.w.mounts))
	for i, m := range u.w.mounts {
		watchers.Go(func() { seen[i] = up.follow(ctx, m, sent) })
	}
	complete, err := u.send(ctx, rng, up)
	close(sent)
	watchers.Wait()
	if err != nil {
		return err
	}
	return errors.Join(errors.Join(seen...), up.checkResult(ctx, u.w.mounts[rng.IntN(len(u.w.mounts))], complete))
}

// send starts the host again and again, until the file is complete or has met a limit.
func (u *uploader) send(ctx context.Context, rng *rand.Rand, up *upload) (complete bool, err error) {
	u.own.Machine.Limit(up.uplink, 0)
	gateway := u.own
	if rng.IntN(2) == 0 && !u.nconnect {
		gateway = u.w.Gateways[rng.IntN(len(u.w.Gateways))]
	}
	version4 := rng.IntN(2) == 0 && !u.nconnect
	for cuts := 1 + rng.IntN(powerCutsMax); ctx.Err() == nil; cuts-- {
		b := startHost(ctx, u.own, gateway)
		err = u.resume(b, fork(rng), up, version4, cuts > 0)
		ended := context.Cause(b.ctx)
		b.cutPower()
		u.w.Tracef("%s: the upload stops: %v", up.name, cmp.Or(ended, err))
		if ended == nil && u.refused(err) {
			return false, nil
		}
		if ended == nil {
			return err == nil, err
		}
		time.Sleep(world.Span(rng, time.Millisecond, 300*time.Millisecond))
	}
	return false, ctx.Err()
}

// resume writes from the file's size on, as curl -C does.
func (u *uploader) resume(b *boot, rng *rand.Rand, up *upload, version4, cut bool) (err error) {
	u.boots++
	var m mount
	if version4 {
		m = b.mount4(u.w.layout.home, u.boots)
	} else if m, err = b.mount3(); err != nil {
		return err
	}
	m.become(u.uid)
	f, _, err := m.open(b.ctx, up.register)
	if err != nil {
		return err
	}
	size, err := f.size(b.ctx)
	if err != nil {
		return err
	}
	u.w.Tracef("%s: from %d of %d bytes on, by %v, at %.1f MB/s", up.name, size, len(up.content), m, up.uplink/1e6)
	if cut {
		needed := timeFor(len(up.content)-size, up.uplink) + 20*time.Millisecond
		power := time.AfterFunc(time.Duration(rng.Int64N(int64(needed))), b.cutPower)
		defer power.Stop()
	}
	if u.nconnect {
		err = u.sendByConnections(b, rng, up, size)
	} else {
		err = sendInOrder(b.ctx, f, drawUpload(rng, up.content, size))
	}
	return errors.Join(err, f.close(b.ctx))
}

// drawUpload cuts the end of a file into WRITEs of the usual sizes, and a short tail.
func drawUpload(rng *rand.Rand, content []byte, from int) (ranges []*writeRange) {
	for from < len(content) {
		end := min(from+[]int{largeCall, 64 << 10, 64 << 10, 8 << 10}[rng.IntN(4)], len(content))
		if end == len(content) && end-from > pageSize {
			end -= 1 + rng.IntN(pageSize)
		}
		ranges = append(ranges, &writeRange{offset: from, data: content[from:end]})
		from = end
	}
	return ranges
}

// sendInOrder keeps burstMax WRITEs in flight, and returns the first error.
func sendInOrder(ctx context.Context, f openFile, ranges []*writeRange) error {
	var calls errgroup.Group
	calls.SetLimit(burstMax)
	for _, r := range ranges {
		calls.Go(func() error { return r.send(ctx, f) })
		time.Sleep(burstGap)
	}
	return calls.Wait()
}

// sendByConnections sends equal WRITEs by four connections in turn, each of which is late by some time.
func (u *uploader) sendByConnections(b *boot, rng *rand.Rand, up *upload, from int) error {
	const connections = 4
	size := []int{64 << 10, 256 << 10}[rng.IntN(2)]
	var files []openFile
	for range connections {
		b.dialled.Store(false)
		m, err := b.mount3()
		if err != nil {
			return err
		}
		m.become(u.uid)
		f, _, err := m.open(b.ctx, up.register)
		if err != nil {
			return err
		}
		files = append(files, f)
	}
	var calls errgroup.Group
	calls.SetLimit(2 * connections)
	for n := 0; from < len(up.content); n++ {
		r := &writeRange{offset: from, data: up.content[from:min(from+size, len(up.content))]}
		late := world.Span(rng, burstGap, 10*time.Millisecond)
		calls.Go(func() error {
			time.Sleep(late)
			return r.send(b.ctx, files[n%connections])
		})
		from += size
	}
	return calls.Wait()
}

// follow reads what is new, as tail -f does, until it has reached the end after the upload.
func (up *upload) follow(ctx context.Context, m mount, sent <-chan struct{}) error {
	f, _, err := m.open(ctx, up.register)
	if err != nil {
		return err
	}
	for at, pause, more := 0, watcherPause, true; more && err == nil; {
		last := closed(sent)
		var count int
		count, err = up.checkAt(ctx, f, at)
		at += count
		more = count > 0 || !last
		if count > 0 {
			pause = watcherPause
		} else if more {
			time.Sleep(pause)
			pause = min(2*pause, 50*watcherPause)
		}
	}
	if err != nil {
		err = fmt.Errorf("a reader by %v: %w", m, err)
	}
	return errors.Join(err, f.close(ctx))
}

// checkAt reads once, and returns the count.
func (up *upload) checkAt(ctx context.Context, f openFile, at int) (int, error) {
	got, _, err := f.readAt(ctx, at, watcherLength)
	if err == nil && !bytes.HasPrefix(up.content[at:], got) {
		err = fmt.Errorf("the %d bytes at %d are not what was written; %d are zeros", len(got), at, bytes.Count(got, []byte{0}))
	}
	return len(got), err
}

// checkResult reads the whole file, which has a lasting hole if the upload has resumed behind one.
func (up *upload) checkResult(ctx context.Context, m mount, complete bool) error {
	f, _, err := m.open(ctx, up.register)
	if err != nil {
		return err
	}
	at := 0
	for count := 1; count > 0 && err == nil; at += count {
		count, err = up.checkAt(ctx, f, at)
	}
	if err == nil && complete && at != len(up.content) {
		err = fmt.Errorf("it has %d of %d bytes", at, len(up.content))
	}
	if err != nil {
		err = fmt.Errorf("after the upload, by %v: %w", m, err)
	}
	return errors.Join(err, f.close(ctx))
}

// Here the uploader is the only user, and never rests.
func TestAnInterruptedUploadLeavesAPrefix(t *testing.T) {
	tier.Check(t)
	for _, nconnect := range []bool{false, true} {
		t.Run(fmt.Sprint("nconnect=", nconnect), func(t *testing.T) {
			live(t, tier.Seed(t, 1), func(w *life, rng *rand.Rand) {
				u := w.newUploader(0)
				u.nconnect = nconnect
				for u.left = 6; u.left > 0; {
					w.Must(u.step(w.Context(), rng))
				}
			})
		})
	}
}
