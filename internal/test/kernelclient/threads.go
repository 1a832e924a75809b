package kernelclient

import (
	"context"
	"fmt"
	"io"
	"path/filepath"
	"strconv"
	"strings"
)

// Threads says what the guest's threads wait for, as lines to append to a message.
func (g *Guest) Threads() string {
	ctx, cancel := context.WithTimeout(context.Background(), g.options.HangGrace)
	defer cancel()
	var list strings.Builder
	if _, err := g.do(ctx, request{Op: opThreads}, &list, nil); err != nil {
		fmt.Fprintf(&list, "\nthe list is incomplete: %v", err)
	}
	return "\nthe guest's threads:" + list.String()
}

// listThreads runs in the guest. It avoids command lines, since reading one waits for a lock that
// a stuck process may hold.
func listThreads(out io.Writer) error {
	threads, err := filepath.Glob("/proc/[0-9]*/task/*")
	if err != nil {
		return err
	}
	for _, dir := range threads {
		id, _ := strconv.Atoi(filepath.Base(dir))
		s, err := readProcessState(id)
		if err != nil || strings.Contains(s.stack, " kthread+") && !strings.HasPrefix(s.state, "D") {
			continue // it has ended, or is a kernel thread that is not blocked
		}
		fmt.Fprintf(out, "\n%d %s: %s, waits in %s, stack: %s", id, readProc(dir+"/comm"), s.state, s.waits, s.stack)
	}
	return nil
}
