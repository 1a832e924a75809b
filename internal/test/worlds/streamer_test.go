package worlds

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"bfsd/fsstate/fsop"
	"bfsd/internal/test/tier"
	"bfsd/internal/test/world"
	"bfsd/nfs/nfs3"
)

// streamer writes whole pages of a large file, which pass through the replicas' logs, and changes and
// reads them soon after. Nobody else uses the file, so it knows each answer.
type streamer struct {
	w       *life
	file    register
	content []byte
}

const streamerPages = fsop.SmallFileMax/fsop.PageSize + 16

func (w *life) newStreamer() *streamer {
	c, root := w.Gateways[0].Mount()
	size := uint64(streamerPages * fsop.PageSize)
	made, err := c.Create(w.Context(), root, "stream", nfs3.Guarded, nfs3.Sattr{Size: &size})
	w.Must(err)
	return &streamer{w, register{"stream", made.Object}, make([]byte, size)}
}

func (s *streamer) step(ctx context.Context, rng *rand.Rand) error {
	m, size := s.w.mounts[rng.IntN(len(s.w.mounts))], world.Span(rng, fsop.PagedMin, len(s.content))/fsop.PageSize*fsop.PageSize
	switch rng.IntN(4) {
	case 0:
		return s.check(ctx, m, size)
	case 1:
		size = 1 + rng.IntN(2*fsop.PageSize)
	}
	data := noise(rng.Int(), size)
	copy(s.content, data)
	return s.with(ctx, m, func(f openFile) error {
		_, _, err := f.write(ctx, data)
		return err
	})
}

func (s *streamer) check(ctx context.Context, m mount, size int) error {
	return s.with(ctx, m, func(f openFile) error {
		got, _, err := f.read(ctx, size)
		if err == nil && !bytes.Equal(got, s.content[:size]) {
			err = errors.New("it has other bytes than were written")
		}
		return err
	})
}

func (s *streamer) with(ctx context.Context, m mount, use func(openFile) error) error {
	f, _, err := m.open(ctx, s.file)
	if err == nil {
		err = errors.Join(use(f), f.close(ctx))
	}
	if err != nil {
		return fmt.Errorf("the large file, by %v: %w", m, err)
	}
	return nil
}

// Here the streamer never rests, so each cut meets a call.
func TestPowerCutsDuringLargeWritesLoseNothing(t *testing.T) {
	for i := range uint64(tier.Size(t, tier.Pick(1, 6))) {
		seed := tier.Seed(t, 1) + i
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			live(t, seed, func(w *life, rng *rand.Rand) {
				s, own := w.newStreamer(), fork(rng)
				for range 3 {
					cut := make(chan struct{})
					w.background.Go(func() {
						defer close(cut)
						time.Sleep(world.Span(own, 20*time.Millisecond, 400*time.Millisecond))
						w.blackout(own)
					})
					for !closed(cut) {
						w.Must(s.step(w.Context(), rng))
					}
					w.Must(s.check(w.Context(), w.mounts[0], len(s.content)))
				}
				w.awaitEqual()
			})
		})
	}
}

func closed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
