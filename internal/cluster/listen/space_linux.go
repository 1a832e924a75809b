package listen

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// enter moves this thread into the namespace.
func (s Space) enter() error {
	path := string(s)
	if !strings.Contains(path, "/") {
		path = filepath.Join("/run/netns", path)
	}
	ns, err := os.Open(path)
	if err != nil {
		return fmt.Errorf("opening the network namespace %s: %w; ip netns list shows the existing ones", s, err)
	}
	defer ns.Close()
	if err := unix.Setns(int(ns.Fd()), unix.CLONE_NEWNET); err != nil {
		return fmt.Errorf("entering the network namespace %s: %w; that needs root or CAP_SYS_ADMIN", s, err)
	}
	return nil
}
