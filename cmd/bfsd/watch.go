package main

import (
	"bytes"
	"fmt"
	"time"

	"bfsd/internal/base/exit"
)

// clearScreen also moves the cursor to the top left.
const clearScreen = "\x1b[H\x1b[2J"

func checkInterval(interval time.Duration) error {
	const shortest = 50 * time.Millisecond
	if interval < shortest {
		return exit.With(exit.Usage, fmt.Errorf("--interval %v: the shortest is %v", interval, shortest))
	}
	return nil
}

// watch prints what render writes, once in each interval, until the process is told to stop. With
// inPlace, each output replaces the last one on the terminal.
func (p *process) watch(interval time.Duration, inPlace bool, render func(*bytes.Buffer) error) error {
	if err := checkInterval(interval); err != nil {
		return err
	}
	again := time.Tick(interval)
	for {
		var out bytes.Buffer
		if inPlace {
			fmt.Fprintf(&out, "%s%s, every %v; Ctrl-C ends this\n\n", clearScreen, time.Now().Format(time.TimeOnly+" MST"), interval)
		}
		err := render(&out)
		select {
		case <-p.ctx.Done():
			return nil // the signal has made requests fail, so the last output stays
		default:
		}
		if err == nil {
			_, err = out.WriteTo(p.stdout)
		}
		if err != nil {
			return fmt.Errorf("printing: %w", err)
		}
		select {
		case <-again:
		case <-p.ctx.Done():
			return nil
		}
	}
}
