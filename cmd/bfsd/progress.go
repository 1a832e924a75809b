package main

import (
	"time"

	"github.com/schollz/progressbar/v3"
)

// newProgress returns a progress bar on stderr, which is invisible if that is no terminal.
func newProgress(p *process, total int64, what string, options ...progressbar.Option) *progressbar.ProgressBar {
	options = append(options, progressbar.OptionSetWriter(p.stderr), progressbar.OptionSetVisibility(isTerminal(p.stderr)))
	return progressbar.NewOptions64(total, append(options, progressbar.OptionSetDescription(what),
		progressbar.OptionSetPredictTime(true), progressbar.OptionClearOnFinish(), progressbar.OptionThrottle(100*time.Millisecond))...)
}

// byteProgress implements dump.Progress.
func (p *process) byteProgress(what string) (set func(done, total uint64), finish func()) {
	return p.progress(what, progressbar.OptionShowBytes(true))
}

// progress shows a bar for work whose total is not known at first.
func (p *process) progress(what string, options ...progressbar.Option) (set func(done, total uint64), finish func()) {
	bar := newProgress(p, -1, what, append(options, progressbar.OptionFullWidth())...)
	set = func(done, total uint64) {
		if total > 0 && bar.GetMax64() != int64(total) {
			bar.ChangeMax64(int64(total))
		}
		if total == 0 || done <= total { // done passes total if pages are fetched twice
			_ = bar.Set64(int64(done)) // fails only past its end
		}
	}
	return set, func() { _ = bar.Finish() } // fails only if writing to the terminal does
}
