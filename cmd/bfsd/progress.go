package main

import (
	"os"
	"time"

	"github.com/schollz/progressbar/v3"
	"golang.org/x/term"
)

// progress is a progress bar on stderr. Its bar is nil if that is no terminal.
type progress struct{ bar *progressbar.ProgressBar }

func newProgress(p *process, total int64, what string, options ...progressbar.Option) *progress {
	f, ok := p.stderr.(*os.File)
	if !ok || !term.IsTerminal(int(f.Fd())) {
		return &progress{}
	}
	return &progress{progressbar.NewOptions64(total, append(options, progressbar.OptionSetWriter(f), progressbar.OptionSetDescription(what),
		progressbar.OptionSetPredictTime(true), progressbar.OptionClearOnFinish(), progressbar.OptionThrottle(100*time.Millisecond))...)}
}

func (b *progress) finish() {
	if b.bar != nil {
		_ = b.bar.Finish() // fails only if writing to the terminal does
	}
}

// byteBar shows the progress, rate and remaining time of a transfer.
type byteBar struct{ *progress }

func newByteBar(p *process, what string) byteBar {
	return byteBar{newProgress(p, -1, what, progressbar.OptionShowBytes(true), progressbar.OptionFullWidth())}
}

// set shows done of total bytes; total is 0 while it is unknown.
func (b byteBar) set(done, total uint64) {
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
	bar := newByteBar(p, what)
	return bar.set, bar.finish
}
