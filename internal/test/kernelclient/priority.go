package kernelclient

import (
	"errors"
	"fmt"
	"os"
	"strconv"

	"golang.org/x/sys/unix"
)

// preferredNice gives a guest the weight of about nine ordinary threads.
const preferredNice = -10

// Prefer lets the guest run before the host's other programs. All threads of a guest share one virtual processor, so a busy
// host gives a whole cluster in a guest as little time as one compiler. Prefer needs CAP_SYS_NICE.
func (g *Guest) Prefer() error {
	pid := g.process.Cmd.Process.Pid // leads the guest's session and process group
	if err := unix.Setpriority(unix.PRIO_PGRP, pid, preferredNice); err != nil {
		return fmt.Errorf("raise the priority of guest %s: %w", g.Address(), err)
	}
	// A host with autogroups divides the processors between sessions first.
	err := os.WriteFile(fmt.Sprintf("/proc/%d/autogroup", pid), []byte(strconv.Itoa(preferredNice)), 0o600)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("raise the priority of the session of guest %s: %w", g.Address(), err)
	}
	return nil
}
