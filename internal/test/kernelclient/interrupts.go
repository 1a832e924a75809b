package kernelclient

import (
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"
)

// defaultInterruptInterval bounds how long a lost interrupt can delay a guest.
const defaultInterruptInterval = 100 * time.Millisecond

// repeatInterrupts sends a user-mode Linux process the signals that serve as timer and device interrupts, until the guest ends.
// This makes up for interrupts that the guest has lost.
//
// Linux 6.1 loses some when it enables interrupts again (unblock_signals, arch/um/os-Linux/signal.c). The source reads and clears
// signals_pending, the list of interrupts that arrived meanwhile, and then clears signals_enabled. The compiler swaps the two
// stores, as nothing forbids it. A signal between them finds interrupts disabled, joins the list, and is cleared with it.
//
// A lost packet interrupt delays the packet until the next one. A lost timer interrupt stops the guest's time: the timer fires
// once and is only set again after firing. Then sleeping programs never wake, the coarse clock and jiffies stand still, and the
// guest idles at full speed. It answers only one TCP keep-alive, because it limits the rate by jiffies.
//
// Both handlers check for work and do nothing if no interrupt was lost. That holds only once the kernel has its clock: before, a
// timer interrupt ends it ("Segfault with no mm" in um_timer). The kernel writes its pid file long after that, so the signals begin
// with that file.
func (g *Guest) repeatInterrupts() {
	ticker := time.NewTicker(g.options.interruptInterval)
	defer ticker.Stop()
	for hasClock := false; ; {
		select {
		case <-g.ending:
			return
		case <-ticker.C:
		}
		if !hasClock {
			files, err := filepath.Glob(filepath.Join(g.umlDir, "*", "pid"))
			hasClock = err == nil && len(files) > 0
			continue
		}
		for _, interrupt := range []os.Signal{unix.SIGALRM, unix.SIGIO} {
			if err := g.process.Cmd.Process.Signal(interrupt); err != nil {
				return // the process has ended
			}
		}
	}
}
