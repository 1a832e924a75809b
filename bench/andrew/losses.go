package main

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"bfsd/bench/internal/result"
	"bfsd/internal/admin/bench/measure"
)

// errLoss makes the program fail if this version is slower than --max-loss allows.
var errLoss = errors.New("slower than the old version")

// checkMaxLoss refuses a limit that no result could exceed.
func (o *options) checkMaxLoss() error {
	hasTwin := func(name string) bool {
		t, err := findTarget(name)
		return err == nil && t.isBfsd()
	}
	switch {
	case o.MaxLoss == 0:
		return nil
	case o.MaxLoss < 0:
		return errors.New("--max-loss must be a positive percentage")
	case o.Old == "" || !slices.ContainsFunc(o.Targets, hasTwin):
		return errors.New("--max-loss needs --old, and a target that runs bfsd")
	case o.Runs < measure.PairsMin:
		return fmt.Errorf("--max-loss needs at least %d pairs of runs to tell a loss from noise", measure.PairsMin)
	}
	return nil
}

// comparedTimes are the times that --max-loss limits. The longest pause is a single call, and so
// is left out.
func (s *summary) comparedTimes() []string { return append((*result.Files)(s).Phases(), timeTotal) }

// limit is the largest ratio to the old version that --max-loss allows.
func (s *summary) limit() float64 { return 1 + float64(s.MaxLoss)/100 }

// losses fails with all times that exceed the limit beyond their noise.
func (s *summary) losses() error {
	if s.MaxLoss == 0 {
		return nil
	}
	var lost []string
	for _, t := range s.Targets {
		for _, name := range s.comparedTimes() {
			if p := t.AgainstOld[name]; p.Exceeds(s.limit()) {
				lost = append(lost, fmt.Sprintf("%s: %s, elapsed %s", title(t), name, p.Cell()))
			}
			if p := t.ProcessorAgainstOld[name]; p.Exceeds(s.limit()) {
				lost = append(lost, fmt.Sprintf("%s: %s, processor %s", title(t), name, p.Cell()))
			}
		}
	}
	if len(lost) == 0 {
		return nil
	}
	return fmt.Errorf("%w by more than %d %%, beyond the noise:\n  %s", errLoss, s.MaxLoss, strings.Join(lost, "\n  "))
}

// verdict judges the elapsed and the processor time of a phase, for its row.
func (s *summary) verdict(elapsed, processor *measure.Paired) string {
	switch {
	case s.MaxLoss == 0:
		return ""
	case elapsed.Exceeds(s.limit()) || processor.Exceeds(s.limit()):
		return "LOSS"
	case elapsed.MayExceed(s.limit()) || processor.MayExceed(s.limit()):
		return "unsure"
	}
	return "ok"
}
