package main

import (
	"time"

	"github.com/schollz/progressbar/v3"
)

// progress is a progress bar on stderr. Its bar is nil if that is no terminal.
type progress struct{ bar *progressbar.ProgressBar }

func newProgress(p *process, total int64, what string, options ...progressbar.Option) *progress {
	if !isTerminal(p.stderr) {
		return &progress{}
	}
	return &progress{progressbar.NewOptions64(total, append(options, progressbar.OptionSetWriter(p.stderr), progressbar.OptionSetDescription(what),
		progressbar.OptionSetPredictTime(true), progressbar.OptionClearOnFinish(), progressbar.OptionThrottle(100*time.Millisecond))...)}
}

func (b *progress) finish() {
	if b.bar != nil {
		_ = b.bar.Finish() // fails only if writing to the terminal does
	}
}

// set shows done of total bytes; total is 0 while it is unknown.
func (b *progress) set(done, total uint64) {
	if b.bar == nil {
		return
	}
	if total > 0 && b.bar.GetMax64() != int64(total) {
		b.bar.ChangeMax64(int64(total))
	}
	if total == 0 || done <= total { // done passes total if pages are fetched twice
		_ = b.bar.Set64(int64(done)) // fails only past its end
	}
}

// byteProgress implements dump.Progress.
func (p *process) byteProgress(what string) (set func(done, total uint64), finish func()) {
	bar := newProgress(p, -1, what, progressbar.OptionShowBytes(true), progressbar.OptionFullWidth())
	return bar.set, bar.finish
}
