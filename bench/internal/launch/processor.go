package launch

import (
	"bytes"
	"fmt"
	"os"
	"strconv"
	"time"

	"golang.org/x/sys/unix"
)

// ProcessorTime is that of a process so far: user and system mode, all threads, ended ones included
// (clock_getcpuclockid(3); this is how Linux encodes a process's clock id).
func ProcessorTime(pid int) (time.Duration, error) {
	const schedClock, pidMax = 2, 1 << 22
	if pid < 1 || pid > pidMax {
		return 0, fmt.Errorf("reading the processor time of process %d: there is no such process", pid)
	}
	var t unix.Timespec
	if err := unix.ClockGettime(int32(^pid<<3|schedClock), &t); err != nil {
		return 0, fmt.Errorf("reading the processor time of process %d: %w", pid, err)
	}
	return time.Duration(t.Nano()), nil
}

// Usage is the processor time of processes at one moment, by pid.
type Usage map[int]time.Duration

// Since is the time that the processes have used since an earlier moment. It lacks that of
// processes which have ended meanwhile.
func (u Usage) Since(before Usage) (used time.Duration) {
	for pid, total := range u {
		used += max(0, total-before[pid])
	}
	return used
}

// Usage covers the group's processes and all their descendants.
func (g *Group) Usage() (Usage, error) {
	children, err := childrenByParent()
	if err != nil {
		return nil, err
	}
	var pids []int
	for _, p := range g.running {
		pids = append(pids, p.Cmd.Process.Pid)
	}
	usage := Usage{}
	for i := 0; i < len(pids); i++ {
		pids = append(pids, children[pids[i]]...)
		used, err := ProcessorTime(pids[i])
		if err != nil {
			continue // it has just ended
		}
		usage[pids[i]] = used
	}
	return usage, nil
}

// childrenByParent looks at all processes, because not every kernel lists the children of one.
func childrenByParent() (map[int][]int, error) {
	entries, err := os.ReadDir("/proc")
	if err != nil {
		return nil, fmt.Errorf("list the processes: %w", err)
	}
	children := map[int][]int{}
	for _, entry := range entries {
		pid, err := strconv.Atoi(entry.Name())
		if err != nil {
			continue
		}
		stat, err := os.ReadFile("/proc/" + entry.Name() + "/stat")
		if err != nil {
			continue // it has just ended
		}
		// The state and the parent follow the program's name, which may contain anything.
		var state string
		var parent int
		if _, err := fmt.Sscan(string(stat[bytes.LastIndexByte(stat, ')')+1:]), &state, &parent); err != nil {
			return nil, fmt.Errorf("find the parent of process %d: %w", pid, err)
		}
		children[parent] = append(children[parent], pid)
	}
	return children, nil
}
