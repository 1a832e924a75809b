package worlds

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/semaphore"

	"bfsd/fsstate/fsop"
	"bfsd/internal/test/world"
)

const (
	teamUID    = 1000 // not root, who may exceed a user's quota
	pageSize   = fsop.PageSize
	ampleSpace = 16 << 20 // bytes
)

// A job takes one of these weights from team.turns.
const (
	besideOthers = 1
	alone        = 100 // nobody else takes or frees space, so bfsd promises more
)

// team is the users of a world at a limit. Each changes only its own files.
type team struct {
	w     *life
	met   *limitCounts
	turns *semaphore.Weighted // a read-write lock that does not stop simulated time

	// Only jobs that are alone set the limit and take snapshots. Of the others, only tidy uses the clerk.
	limit *limit
	clerk *clerk
}

// runAtLimit is run for a world at a limit.
func (w *life) runAtLimit(rng *rand.Rand, met *limitCounts, hits *hits) {
	restorePrimary := w.levelPrimary()
	clerk := w.newClerk(fork(rng))
	if w.Options.Cluster == nil { // a user's settings
		w.checkService(clerk)
	}
	team := w.newTeam(clerk, rng, met)
	appender := team.newAppender()
	database := w.newDatabase(hits)
	database.refused = team.limit.refusesWrite
	var writers []*writer
	for i := range w.mounts {
		writers = append(writers, team.newWriter(i, rng))
	}
	w.Must(team.limit.leave(w.Context(), drawSpace(rng)))

	users := w.newUserGroup()
	defer users.abandon()
	users.add(fork(rng), time.Second, team.tidy)
	users.add(fork(rng), 500*time.Millisecond, appender.step)
	for _, u := range writers {
		users.add(fork(rng), 500*time.Millisecond, u.step)
	}
	if !w.hurried() {
		w.troubleBackup(fork(rng))
	}
	restorePrimary()
	if uploads(w.Options.Seed) {
		users.add(rand.New(rand.NewPCG(w.Options.Seed, 4)), uploadPause, team.uploading(w.newUploader(teamUID)))
	}
	database.join(users, func(ctx context.Context, step func() error) error { return team.inTurn(ctx, besideOthers, step) })
	users.runThroughFaults(rng, appender.checkBy)
	if w.T.Failed() { // a user has stopped in the middle of a job
		return
	}

	w.Must(database.close(w.Context()))
	w.Must(team.limit.leave(w.Context(), ampleSpace))
	for _, u := range writers {
		w.Must(u.resumeAll(w.Context(), rng))
	}
	w.Must(clerk.verify(w.Context()))
	w.awaitEqual()
	w.Must(appender.checkBy(w.Context(), w.mounts[0]))
	met.worlds.Add(1)
}

// newTeam gives the mounts to the team's user, takes a snapshot, and sets a distant limit.
func (w *life) newTeam(c *clerk, rng *rand.Rand, met *limitCounts) *team {
	ctx, exports := w.Context(), w.layout.exports
	l := &limit{kind: limitKinds[rng.IntN(len(limitKinds))], operator: c.operator, export: exports[len(exports)-1].Path, home: w.layout.home}
	w.Tracef("the limit is %s", l.kind)
	for _, dir := range append([]string{"."}, c.live...) {
		w.Must(w.mounts[0].chmod(ctx, dir, 0o777))
	}
	for _, m := range w.mounts {
		m.become(teamUID)
	}
	w.Must(c.takeSnapshot(ctx))
	w.Must(l.leave(ctx, ampleSpace)) // the first quota starts the count
	w.Must(c.operator.finishUpkeep(ctx))
	return &team{w: w, met: met, turns: semaphore.NewWeighted(alone), limit: l, clerk: c}
}

// drawSpace returns less than most files need.
func drawSpace(rng *rand.Rand) int { return world.Span(rng, 4*pageSize, 200<<10) }

func (t *team) inTurn(ctx context.Context, weight int64, job func() error) error {
	if err := t.turns.Acquire(ctx, weight); err != nil {
		return err
	}
	defer t.turns.Release(weight)
	return job()
}

// uploading returns the step of an uploader whose file often does not fit. It works alone, because
// it rightly leaves a hole if somebody frees space after a refusal.
func (t *team) uploading(u *uploader) func(context.Context, *rand.Rand) error {
	u.refused = t.limit.refusesWrite
	return func(ctx context.Context, rng *rand.Rand) error {
		if u.left == 0 {
			return nil
		}
		return t.inTurn(ctx, alone, func() error {
			if err := t.limit.leave(ctx, world.Span(rng, uploadMax/32, uploadMax)); err != nil {
				return err
			}
			if err := u.step(ctx, rng); err != nil {
				return fmt.Errorf("at %s: %w", t.limit.kind, err)
			}
			return errors.Join(t.clerk.operator.finishUpkeep(ctx), t.limit.leave(ctx, drawSpace(rng)))
		})
	}
}

// tidy does what people do when space ends.
func (t *team) tidy(ctx context.Context, rng *rand.Rand) error {
	switch rng.IntN(4) {
	case 0:
		return t.inTurn(ctx, besideOthers, func() error { return t.removeAged(ctx, rng) })
	case 1:
		return t.inTurn(ctx, alone, func() error { return errors.Join(t.clerk.takeSnapshot(ctx), t.clerk.operator.finishUpkeep(ctx)) })
	}
	return t.inTurn(ctx, alone, func() error { return t.limit.leave(ctx, drawSpace(rng)) })
}

// removeAged removes a file that the snapshot holds, which adds to the file system's use.
func (t *team) removeAged(ctx context.Context, rng *rand.Rand) error {
	dir := t.clerk.live[rng.IntN(len(t.clerk.live))]
	if len(t.clerk.dirs[dir]) == 0 {
		return nil
	}
	return t.clerk.remove(ctx, dir, pick(rng, t.clerk.dirs[dir]))
}

// limitCounts counts what the worlds at a limit have met, because their checks pass without it, too.
type limitCounts struct {
	worlds, refusedFiles, partialFiles, savesBeyondLimit, abandonedAppends atomic.Int64
}

func (c *limitCounts) check(t *testing.T) {
	t.Helper()
	const enoughWorlds = 50
	report := func(what string, count *atomic.Int64) {
		t.Logf("%s: %d in %d worlds at a limit", what, count.Load(), c.worlds.Load())
		if c.worlds.Load() >= enoughWorlds && count.Load() == 0 {
			t.Errorf("want some %s", what)
		}
	}
	report("refused files", &c.refusedFiles)
	report("partial files", &c.partialFiles)
	report("saves beyond the limit", &c.savesBeyondLimit)
	report("abandoned appends", &c.abandonedAppends)
}
