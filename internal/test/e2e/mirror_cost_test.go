package e2e

import (
	"fmt"
	"math"
	"strings"
	"syscall"
	"testing"
	"time"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
	"bfsd/nfs/nfs3"
)

// mirrorCost is what the kernel has counted for a run, in bytes.
type mirrorCost struct {
	received int // by the host, with the headers of packets
	written  int // to files and sockets, or to the disk if that is more
	memory   int // at its peak
}

func (c mirrorCost) String() string {
	return fmt.Sprintf("received %d KiB, wrote %d KiB, in %d MiB of memory", c.received>>10, c.written>>10, c.memory>>20)
}

// numberAfter returns the number that follows a label.
func numberAfter(t testing.TB, text, label string) (n int) {
	t.Helper()
	_, after, _ := strings.Cut(text, label)
	_, err := fmt.Sscan(after, &n)
	kit.Must(t, err)
	return n
}

// runUntil kills a run of bfsd mirror when it is complete, or has written so many bytes.
func (m *mirrored) runUntil(written int) mirrorCost {
	m.T.Helper()
	received := func() int {
		return numberAfter(m.T, kit.Output(m.T, m.hosts[0].Command(m.T.Context(), "cat", "/proc/net/dev")), "eth0:")
	}
	before := received()
	run := m.Launch(m.command("mirror --dir mirror --every 1h")) // so its counts outlast the run
	defer run.Kill()
	count := func(file, label string) int {
		return numberAfter(m.T, kit.Read(m.T, fmt.Sprintf("/proc/%d/%s", run.Cmd.Process.Pid, file)), label)
	}
	began := time.Now()
	for !printedRoot.MatchString(run.Output.String()) && count("io", "wchar:") < written {
		if time.Since(began) > harness.Patience {
			harness.Hung(m.T, "bfsd mirror has not written %d bytes, and says:\n%s", written, run.Output)
		}
		time.Sleep(2 * time.Millisecond) // harness.Await would miss most moments
	}
	m.must(run.Cmd.Process.Signal(syscall.SIGSTOP))
	return mirrorCost{received() - before, max(count("io", "wchar:"), count("io", "write_bytes:")), count("status", "VmHWM:") << 10}
}

func (m *mirrored) measure() mirrorCost { return m.runUntil(math.MaxInt) }

// costsLittle adds files, and changes 1 MiB of them in several ways. It returns the most memory
// that a run has taken.
func (m *mirrored) costsLittle(mib int) (memory int) {
	const fileMiB, page, changed = 4, 4096, 256
	files := make([]nfs3.FH, mib/fileMiB)
	for i := range files {
		files[i] = m.write(fmt.Sprint("bulk", i), fileMiB)
	}
	first := m.measure()
	m.T.Logf("%d MiB, the first run: %v", mib, first)
	memory = first.memory
	check := func(how string) {
		cost := m.measure()
		m.T.Logf("%d MiB, 1 MiB %s: %v", mib, how, cost)
		if min(cost.received, cost.written) < 1<<20 || max(cost.received, cost.written) >= 4<<20 {
			m.T.Error("want between 1 and 4 MiB")
		}
		memory = max(memory, cost.memory)
	}
	scatter := func() {
		for i := range changed {
			at := i * (mib << 20 / page / changed) * page
			m.must(m.client.WriteAt(m.T.Context(), files[at/(fileMiB<<20)], uint64(at%(fileMiB<<20)), m.noise(page)))
		}
	}
	m.must(m.client.WriteAt(m.T.Context(), files[0], 0, m.noise(1<<20)))
	check("in one piece")
	scatter()
	check("scattered")
	m.bfsd("snapshot create before")
	scatter()
	check("scattered beside a snapshot")
	return memory
}

func TestAMirrorsCostDoesNotGrowWithTheFiles(t *testing.T) {
	tier.Hours(t)
	takeTurn(t)
	var memory []int
	for _, mib := range tier.Stretch([]int{20, 200}, []int{100, 1024}) {
		m := newMirrored(t)
		memory = append(memory, m.costsLittle(mib))
		m.stopAll()
		m.restores("mirror")
	}
	if memory[1] > memory[0]+48<<20 {
		t.Errorf("ten times the files take %d MiB of memory, after %d MiB", memory[1]>>20, memory[0]>>20)
	}
}
