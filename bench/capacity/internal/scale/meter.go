package scale

import (
	"context"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"bfsd/bench/internal/launch"
	"bfsd/internal/base/child"
)

// Cost is what the processes of one role have used.
type Cost struct {
	CPU     float64 `json:"cpu_s"`
	Read    uint64  `json:"read_bytes"`    // from files and sockets
	Written uint64  `json:"written_bytes"` // likewise
	Memory  uint64  `json:"memory_bytes"`  // at the peak, without the kernel's cache
}

func (c Cost) max(d Cost) Cost {
	return Cost{max(c.CPU, d.CPU), max(c.Read, d.Read), max(c.Written, d.Written), max(c.Memory, d.Memory)}
}

// meter samples the processes and the disk of a cluster. It is safe on any goroutine.
type meter struct {
	disk string // a directory on it

	mu        sync.Mutex
	processes []*metered
	costs     [roles]Cost // since reset
	diskFirst uint64      // bytes in use at reset
	diskMost  uint64
	diskLast  uint64
}

type metered struct {
	*child.Process
	role int
	last Cost
}

func (m *meter) add(role int, p *child.Process) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.processes = append(m.processes, &metered{Process: p, role: role})
}

func (m *meter) reset() {
	m.sample()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.costs = [roles]Cost{}
	m.diskFirst, m.diskMost = m.diskLast, m.diskLast
}

// sample returns the costs since reset.
func (m *meter) sample() [roles]Cost {
	m.mu.Lock()
	defer m.mu.Unlock()
	running := m.processes[:0]
	for _, p := range m.processes {
		now, ended := p.read()
		sum := &m.costs[p.role]
		sum.CPU += now.CPU - p.last.CPU
		sum.Read += now.Read - p.last.Read
		sum.Written += now.Written - p.last.Written
		sum.Memory = max(sum.Memory, now.Memory)
		p.last = now
		if !ended {
			running = append(running, p)
		}
	}
	m.processes = running
	var disk unix.Statfs_t
	if unix.Statfs(m.disk, &disk) == nil {
		m.diskLast = (disk.Blocks - disk.Bfree) * uint64(disk.Bsize)
		m.diskMost = max(m.diskMost, m.diskLast)
	}
	return m.costs
}

// temporary is the most disk space that was in use beyond that at reset and at the last sample.
func (m *meter) temporary() uint64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.diskMost - max(m.diskFirst, m.diskLast)
}

// watch samples until ctx ends, for the peaks.
func (m *meter) watch(ctx context.Context) {
	for launch.Sleep(ctx, 50*time.Millisecond) == nil {
		m.sample()
	}
}

// read returns a process's totals. Those of bytes lack what it did between the last sample and its end.
func (p *metered) read() (now Cost, ended bool) {
	now = p.last
	now.Memory = 0
	select {
	case <-p.Ended:
		state := p.Cmd.ProcessState
		now.CPU = max(now.CPU, (state.UserTime() + state.SystemTime()).Seconds())
		return now, true
	default:
	}
	pid := p.Cmd.Process.Pid
	used, _ := launch.ProcessorTime(pid) // these are 0 if it has just ended
	counts, _ := os.ReadFile(fmt.Sprintf("/proc/%d/io", pid))
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	now.CPU = max(now.CPU, used.Seconds())
	now.Read = max(now.Read, field(counts, "rchar:"))
	now.Written = max(now.Written, field(counts, "wchar:"))
	now.Memory = field(status, "RssAnon:") << 10
	return now, false
}

// field returns the number after a name, or 0.
func field(text []byte, name string) (n uint64) {
	_, rest, _ := strings.Cut(string(text), name)
	_, _ = fmt.Sscan(rest, &n)
	return n
}
