package main

import (
	"fmt"
	"strings"
	"time"

	"bfsd/internal/admin/doctor"
)

type waitCmd struct {
	configFlag
	ID      []uint32      `name:"id" placeholder:"I" help:"Wait for only these replicas (default: all)."`
	Timeout time.Duration `default:"5m" help:"Give up after this time (${default})."`
}

func (waitCmd) Help() string {
	return `Returns when it is safe to restart the next replica: each one votes, replies to clients, is not known to lie, and has everything that the cluster had when the command began. With --id, a fault of another replica only causes a warning.

Exit code 0: all of that holds; 1: --timeout has passed, or the cluster is too old for a rolling upgrade.`
}

func (c waitCmd) Run(p *process) error {
	observer, err := doctor.Observe(c.Config)
	if err != nil {
		return err
	}
	noSpare, err := observer.Wait(p.ctx, c.ID, c.Timeout, func(missing string) {
		if isTerminal(p.stderr) {
			fmt.Fprintf(p.stderr, "waiting up to %v: %s\n", c.Timeout, missing)
		}
	})
	if len(noSpare) > 0 {
		fmt.Fprintf(p.stderr, "WARNING: calls will wait while another replica is stopped: %s\n", strings.Join(noSpare, "; "))
	}
	return err
}
