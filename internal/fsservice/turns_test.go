package fsservice

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"bfsd/fsstate"
	"bfsd/internal/test/simtime"
	"bfsd/internal/test/tier"
)

func aPiece() *fsstate.Read { return &fsstate.Read{Offset: fsstate.IOMax, Count: fsstate.IOMax} }

// entering is an operation that has called enter.
type entering struct {
	entered chan struct{}
	leave   func()
}

// begin returns when the operation has entered, or waits.
func begin(ctx context.Context, all *turns, args fsstate.Args) *entering {
	op := &entering{entered: make(chan struct{})}
	go func() {
		op.leave = all.enter(ctx, args)
		close(op.entered)
	}()
	synctest.Wait()
	return op
}

func (op *entering) waits() bool {
	synctest.Wait()
	select {
	case <-op.entered:
		return false
	default:
		return true
	}
}

// meet has an operation begin and end while a piece is in flight.
func meet(ctx context.Context, all *turns, args fsstate.Args) {
	piece := begin(ctx, all, aPiece())
	begin(ctx, all, args).leave()
	piece.leave()
}

// atOnce returns how many of eight equal operations enter without waiting. All have left when it returns.
func atOnce(ctx context.Context, all *turns, args fsstate.Args) (entered int) {
	var ops []*entering
	for range 8 {
		op := begin(ctx, all, args)
		if ops = append(ops, op); !op.waits() {
			entered++
		}
	}
	for _, op := range ops {
		<-op.entered
		op.leave()
	}
	return entered
}

func TestPiecesLeaveACoreToSmallChanges(t *testing.T) {
	create := &fsstate.Create{}
	for _, tt := range []struct {
		name      string
		cores     int
		met, then fsstate.Args
		want      int
	}{
		{"one core", 1, create, aPiece(), 1},
		{"two cores", 2, create, aPiece(), 1},
		{"four cores", 4, create, aPiece(), 3},
		{"pieces of half the size", 2, create, &fsstate.Read{Offset: 1, Count: fsstate.IOMax / 2}, 2},
		{"a count beyond the limit", 2, create, &fsstate.Read{Offset: 1, Count: 1 << 31}, 1},
		{"beside a small write", 2, &fsstate.Write{Data: make([]byte, 16)}, aPiece(), 1},
		{"beside a large write", 2, &fsstate.Write{Data: make([]byte, fsstate.IOMax)}, aPiece(), 8},
		{"beside a lookup", 2, &fsstate.Lookup{}, aPiece(), 8},
		{"the beginning of a file", 2, create, &fsstate.Read{Count: fsstate.IOMax}, 8},
		{"some pages", 2, create, &fsstate.Read{Offset: 1, Count: fsstate.ContentsMax}, 8},
		{"changes", 2, create, create, 8},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				all := newTurns(tt.cores)
				meet(t.Context(), all, tt.met)
				if got := atOnce(t.Context(), all, tt.then); got != tt.want {
					t.Errorf("%d operations are in flight at a time, want %d", got, tt.want)
				}
			})
		})
	}
}

func TestALoneReaderKeepsAllCores(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, all := t.Context(), newTurns(2)
		check := func(when string, want int) {
			t.Helper()
			if got := atOnce(ctx, all, aPiece()); got != want {
				t.Errorf("%s: %d pieces are in flight at a time, want %d", when, got, want)
			}
		}
		check("at first", 8)
		begin(ctx, all, &fsstate.Create{}).leave()
		check("after a change that met no piece", 8)
		meet(ctx, all, &fsstate.Create{})
		time.Sleep(turnsLast - time.Millisecond)
		check("soon after a change that met one", 1)
		time.Sleep(200*time.Millisecond - turnsLast) // a line in a log each second must not slow down readers for good
		begin(ctx, all, &fsstate.Create{}).leave()
		check("later", 8)
	})
}

// However many pieces wait, and however long the one in flight takes, none waits so long that reading ahead would pause.
func TestAPieceWaitsForALimitedTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, all := t.Context(), newTurns(2)
		meet(ctx, all, &fsstate.Create{})
		slow := begin(ctx, all, aPiece())
		var others []*entering
		for range 40 {
			others = append(others, begin(ctx, all, aPiece()))
		}
		time.Sleep(aheadLate / 2)
		for i, op := range others {
			if op.waits() {
				t.Fatalf("piece %d still waits after %v", i, aheadLate/2)
			}
			op.leave()
		}
		if all.bytes.TryAcquire(1) {
			t.Error("pieces without a turn gave one back")
		}
		slow.leave()
		wantIdle(t, all)
	})
}

func TestAPieceThatIsGivenUpStopsWaiting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, all := t.Context(), newTurns(2)
		meet(ctx, all, &fsstate.Create{})
		impatient, cancel := context.WithCancel(ctx)
		first, second := begin(ctx, all, aPiece()), begin(impatient, all, aPiece())
		if cancel(); second.waits() {
			t.Fatal("it still waits")
		}
		second.leave()
		first.leave()
		wantIdle(t, all)
	})
}

func wantIdle(t *testing.T, all *turns) {
	t.Helper()
	if pieces, free := all.pieces.Load(), all.bytes.TryAcquire(fsstate.IOMax); pieces != 0 || !free {
		t.Errorf("%d pieces count as in flight; the turn is free: %t", pieces, free)
	}
}

// Reads take turns on their way to real replicas, both the reader's own and those ahead of it.
func TestAGatewayReadsInTurnsBesideChanges(t *testing.T) {
	tier.Long(t)
	simtime.Test(t, readInTurns)
}

func readInTurns(t *testing.T) {
	f := followed(t, "a")[0]
	f.ShareCores(2)
	const pieces = 2 * fsstate.AheadMax / fsstate.IOMax // so that none is in the copy from the time before
	file := largeFile(t, f, "file", pieces*fsstate.IOMax)
	other := largeFile(t, f, "other", 1)
	readPieces(t, f, file, pieces, fsstate.IOMax)
	if turns := f.Stats().Turns; turns != 0 {
		t.Fatalf("%d pieces of a lone reader took turns", turns)
	}
	f.readers.await(t.Context(), &fsstate.Read{Object: file, Count: pieces * fsstate.IOMax})
	if left := f.turns.pieces.Load(); left != 0 {
		t.Fatalf("%d pieces count as in flight after the file was read", left)
	}
	ctx, stop := context.WithCancel(t.Context())
	var changer sync.WaitGroup
	defer changer.Wait()
	defer stop()
	changer.Go(func() {
		for ctx.Err() == nil {
			if _, _, err := f.Invoke(ctx, &fsstate.Op{Args: &fsstate.Write{Object: other, Data: []byte{1}}}); err != nil && ctx.Err() == nil {
				t.Error(err)
			}
		}
	})
	undisturbed(t, func() string {
		before := f.Stats().Turns
		if readPieces(t, f, file, pieces, fsstate.IOMax); f.Stats().Turns-before < pieces/2 {
			return "most pieces take no turn beside small writes"
		}
		return ""
	})
}
