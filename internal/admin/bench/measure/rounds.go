package measure

import (
	"context"
	"fmt"
)

// Rounds repeats a benchmark. Each round makes every measurement once, so that compared
// measurements alternate. All fields are required.
type Rounds struct {
	Count    int
	Progress *Progress
	// Round makes a round; the first has number 1. ok is false if a measurement failed, which does
	// not end the benchmark. An error ends it without a report.
	Round func(ctx context.Context, number int) (ok bool, err error)
	// Report writes what was measured, also after an interruption or a failed measurement.
	Report func() error
	// Failed is the result of a complete benchmark in which a measurement failed.
	Failed error
}

// Run makes the rounds, or as many as begin before ctx ends, and then the report.
func (r Rounds) Run(ctx context.Context) error {
	var result error
	for number := 1; number <= r.Count && ctx.Err() == nil; number++ {
		ok, err := r.Round(ctx, number)
		if err != nil {
			return err
		}
		if !ok {
			result = r.Failed
		}
	}
	r.Progress.Finish()
	if err := r.Report(); err != nil {
		return err
	}
	if err := ctx.Err(); err != nil {
		return fmt.Errorf("interrupted: %w", err)
	}
	return result
}
