package main

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"bfsd/internal/base/exit"
	"bfsd/internal/base/terminal"
)

// yesFlag belongs to each command whose change cannot be undone.
type yesFlag struct {
	Yes bool `help:"Do not ask for confirmation. The command asks only in the foreground of a terminal."`
}

// ask is confirm, unless --yes has answered.
func (f yesFlag) ask(p *process, effect string) error {
	if f.Yes {
		return nil
	}
	return p.confirm(effect)
}

// confirm tells a person at a terminal what a command would do, and fails unless they agree.
// Scripts are not asked.
func (p *process) confirm(effect string) error {
	if !p.attended() {
		return nil
	}
	if !p.agrees(effect) {
		return exit.With(exit.Usage, errors.New("nothing was changed; --yes skips the question"))
	}
	return p.ctx.Err()
}

// agrees asks the question. The process must be attended.
func (p *process) agrees(effect string) bool {
	p.asking.Lock()
	defer p.asking.Unlock()
	fmt.Fprintf(p.stderr, "%s\nGo on? [y/N] ", terminal.Message(effect))
	line, _ := bufio.NewReader(os.Stdin).ReadString('\n') // no answer means no
	answer := strings.ToLower(strings.TrimSpace(line))
	return answer == "y" || answer == "yes"
}

// notices is standard error for messages from the background. They wait while a question is open,
// because they would hide it.
type notices struct{ *process }

// Write implements io.Writer.
func (n notices) Write(text []byte) (int, error) {
	n.asking.Lock()
	defer n.asking.Unlock()
	return n.stderr.Write(text)
}

// attended reports whether a person can answer a question.
func (p *process) attended() bool { return isInForeground(os.Stdin) && isTerminal(p.stderr) }

// isInForeground reports whether a file is a terminal with this process in its foreground process
// group. Any other process that reads its terminal is stopped, such as one that timeout(1) starts.
func isInForeground(tty *os.File) bool {
	group, err := unix.IoctlGetInt(int(tty.Fd()), unix.TIOCGPGRP)
	return err == nil && group == syscall.Getpgrp()
}
