package launch

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"bfsd/internal/test/kit"
)

func TestProcessorTimeIsThatOfTheProcess(t *testing.T) {
	before, err := ProcessorTime(os.Getpid())
	kit.Must(t, err)
	const burn = 20 * time.Millisecond
	for {
		after, err := ProcessorTime(os.Getpid())
		kit.Must(t, err)
		if after-before >= burn { // by the work of this loop
			break
		}
	}
	for _, pid := range []int{0, -1, 1 << 22, 1 << 30} {
		if _, err := ProcessorTime(pid); err == nil || !strings.Contains(err.Error(), fmt.Sprintf("process %d", pid)) {
			t.Errorf("the time of process %d, which does not exist: %v", pid, err)
		}
	}
}

func TestUsageCoversDescendants(t *testing.T) {
	var g Group
	_, err := g.Start("shell", Local(t.Context(), "sh", "-c", `trap 'kill $!; exit 0' TERM; sleep 600 & wait`))
	kit.Must(t, err)
	err = Await(t.Context(), time.Minute, "the shell's child", func(context.Context) (bool, error) {
		usage, err := g.Usage()
		return len(usage) == 2, err
	})
	kit.Must(t, err, g.Stop())
}

func TestUsageCountsNewProcessesButNoEndedOnes(t *testing.T) {
	before, after := Usage{1: 100, 2: 900}, Usage{1: 130, 3: 5}
	if got := after.Since(before); got != 35 {
		t.Errorf("used %d ns, want 35", got)
	}
}
