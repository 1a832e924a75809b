package measure

import (
	"fmt"
	"io"
	"os"

	"github.com/schollz/progressbar/v3"
	"golang.org/x/term"
)

// Progress shows a benchmark's progress: a bar on a terminal, else a line per run.
type Progress struct {
	out     io.Writer
	bar     *progressbar.ProgressBar
	visible bool // the bar
}

// NewProgress starts the display for this many steps.
func NewProgress(out io.Writer, steps int) *Progress {
	f, ok := out.(*os.File)
	visible := ok && term.IsTerminal(int(f.Fd()))
	bar := progressbar.NewOptions(steps, progressbar.OptionSetVisibility(visible),
		progressbar.OptionSetWriter(out), progressbar.OptionSetWidth(24), progressbar.OptionShowCount(),
		progressbar.OptionSetPredictTime(true), progressbar.OptionClearOnFinish(), progressbar.OptionSetElapsedTime(true))
	return &Progress{out, bar, visible}
}

// Starting shows the current measurement.
func (p *Progress) Starting(what string) {
	p.bar.Describe(what)
}

// StepsDone advances the bar.
func (p *Progress) StepsDone(n int) {
	_ = p.bar.Add(n) // fails only past its end
}

// RunDone prints a line about a run if there is no bar.
func (p *Progress) RunDone(line string) {
	if !p.visible {
		fmt.Fprintln(p.out, line)
	}
}

// Finish removes the bar.
func (p *Progress) Finish() {
	_ = p.bar.Finish() // fails only if writing to the terminal does
}
