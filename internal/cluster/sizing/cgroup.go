package sizing

import (
	"io/fs"
	"math"
	"path"
	"strconv"
	"strings"
)

// unlimited stands for no limit of memory.
const unlimited = math.MaxUint64

// cgroupHigh returns the least memory.high of this process's cgroup and those above it, which
// automemlimit does not read. Beyond it the kernel kills nothing, but all but stops the process.
// systemd's MemoryHigh= sets it. root is the machine's file system.
func cgroupHigh(root fs.FS) uint64 {
	least := uint64(unlimited)
	for _, dir := range cgroupDirs(root) {
		text, _ := fs.ReadFile(root, path.Join(dir, "memory.high")) // absent without the controller
		if limit, err := strconv.ParseUint(strings.TrimSpace(string(text)), 10, 64); err == nil {
			least = min(least, limit)
		}
	}
	return least
}

// cgroupDirs lists the directories of this process's cgroup of version 2 and its ancestors, as far
// as any mount shows them. See cgroups(7) and proc_pid_mountinfo(5).
func cgroupDirs(root fs.FS) (dirs []string) {
	groups, _ := fs.ReadFile(root, "proc/self/cgroup") // only Linux has these
	mounts, _ := fs.ReadFile(root, "proc/self/mountinfo")
	_, own, found := strings.Cut("\n"+string(groups), "\n0::")
	own, _, _ = strings.Cut(own, "\n")
	if !found {
		return nil
	}
	for line := range strings.Lines(string(mounts)) {
		before, _, isCgroup := strings.Cut(line, " - cgroup2 ")
		fields := strings.Fields(before)
		if !isCgroup || len(fields) < 5 {
			continue
		}
		top, at := unescapeMount.Replace(fields[3]), unescapeMount.Replace(fields[4])
		below, shown := strings.CutPrefix(own+"/", strings.TrimSuffix(top, "/")+"/")
		if !shown || strings.HasPrefix(below, "../") {
			continue
		}
		for dir := path.Clean(below); ; dir = path.Dir(dir) {
			dirs = append(dirs, path.Join(".", at, dir))
			if dir == path.Dir(dir) {
				break
			}
		}
	}
	return dirs
}

var unescapeMount = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`)
