package audit

import (
	"cmp"
	"context"
	"errors"
	"time"

	"bfsd/fsstate/fsop"
	"bfsd/internal/base/exit"
	"bfsd/replica/refusal"
)

// Tail runs a Follower: it polls, waits through outages, and keeps the position in a file.
type Tail struct {
	Ask        Ask // may fail during an outage
	Query      Query
	Until      time.Time
	Interval   time.Duration
	CursorFile string // "": none

	Print func(Event) error
	Flush func() error // of what Print has written
	Tell  func(string) // of outages

	// At is the position to begin after, or nil. Run moves it.
	At *Cursor

	file    cursorFile
	printed bool // a change, since the cursor was saved
}

// Run ends without an error when ctx does between two polls, and after Until.
func (t *Tail) Run(ctx context.Context) error {
	t.file.name = t.CursorFile
	follower, err := Follow(t.ask, t.Query, t.At)
	if err != nil {
		return err
	}
	if err := t.save(follower, true); err != nil { // a wrong path fails at once
		return err
	}
	again := time.Tick(t.Interval)
	// The first poll after Until finds the last records, and the second the changes that share them.
	for late := 0; late < 2; {
		if time.Now().After(t.Until) {
			late++
		}
		pollErr := follower.Poll(t.print)
		if err := cmp.Or(t.save(follower, late > 0 || pollErr != nil), pollErr); err != nil {
			return err
		}
		select {
		case <-again:
		case <-ctx.Done():
			return t.save(follower, true)
		}
	}
	return nil
}

func (t *Tail) print(event Event) error {
	t.printed = t.printed || event.Entry != nil
	return t.Print(event)
}

// save flushes the output, and only then stores the cursor: a crash may repeat lines, but loses none.
func (t *Tail) save(f *Follower, urgent bool) error {
	t.At = new(f.Cursor())
	if err := t.Flush(); err != nil {
		return err
	}
	urgent, t.printed = urgent || t.printed, false
	return t.file.save(*t.At, urgent)
}

func (t *Tail) ask(args fsop.Args) (fsop.Result, error) {
	if err := t.Flush(); err != nil { // the call may wait for long
		return nil, err
	}
	return ThroughOutages(t.Tell, func() (fsop.Result, error) { return t.Ask(args) })
}

// ThroughOutages repeats a call until the cluster answers it.
func ThroughOutages[R any](tell func(string), call func() (R, error)) (R, error) {
	for waited := false; ; waited = true {
		result, err := call()
		if err == nil && waited {
			tell("the cluster answers again")
		}
		_, mayPass := errors.AsType[refusal.RecentError](err)
		if exit.Code(err) != exit.NoQuorum && !mayPass {
			return result, err
		}
		if !waited {
			tell(err.Error() + "; still waiting")
		}
	}
}
