package main

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"strings"

	"bfsd/internal/base/exit"
)

// yesFlag belongs to each command whose change cannot be undone.
type yesFlag struct {
	Yes bool `help:"Do not ask for confirmation. Without a terminal, the command never asks."`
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
	p.asking.Lock()
	defer p.asking.Unlock()
	fmt.Fprintf(p.stderr, "%s\nGo on? [y/N] ", effect)
	line, _ := bufio.NewReader(os.Stdin).ReadString('\n') // no answer means no
	if answer := strings.ToLower(strings.TrimSpace(line)); answer != "y" && answer != "yes" {
		return exit.With(exit.Usage, errors.New("nothing was changed; --yes skips the question"))
	}
	return p.ctx.Err()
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
func (p *process) attended() bool { return isTerminal(os.Stdin) && isTerminal(p.stderr) }
