package scale

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

const cgroupRoot = "/sys/fs/cgroup"

// cgroups are control groups with memory limits below the benchmark's own, in either version. A limit
// includes the kernel's cache of the files that the group reads.
type cgroups struct {
	own     string // directory
	unified bool   // version 2
	undo    []func() error
}

// ownCgroup finds the directory that has the memory controller, given /proc/self/cgroup.
func ownCgroup(membership string) (dir string, unified bool) {
	for line := range strings.Lines(membership) {
		fields := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(fields) < 3 {
			continue
		}
		if slices.Contains(strings.Split(fields[1], ","), "memory") {
			return filepath.Join(cgroupRoot, fields[1], fields[2]), false
		}
		if fields[1] == "" {
			dir = filepath.Join(cgroupRoot, fields[2])
		}
	}
	return dir, true
}

func newCgroups() (*cgroups, error) {
	membership, err := os.ReadFile("/proc/self/cgroup")
	if err != nil {
		return nil, err
	}
	g := &cgroups{}
	g.own, g.unified = ownCgroup(string(membership))
	if err := g.delegate(); err != nil {
		err = fmt.Errorf("limit memory below %s: %w; run as root, and below systemd-run --scope -p Delegate=yes", g.own, err)
		return nil, errors.Join(err, g.close())
	}
	return g, nil
}

// CanLimitMemory returns why Run cannot limit memory here, or nil.
func CanLimitMemory() error {
	g, err := newCgroups()
	if err != nil {
		return err
	}
	return g.close()
}

// delegate lets groups below the own one have limits. In version 2 that one must have no process
// for this, so the benchmark moves down.
func (g *cgroups) delegate() error {
	leaf, err := g.create("benchmark")
	if err != nil || !g.unified {
		return err
	}
	pid := strconv.Itoa(os.Getpid())
	if err := setControl(leaf, "cgroup.procs", pid); err != nil {
		return err
	}
	g.undo = append(g.undo, func() error { return setControl(g.own, "cgroup.procs", pid) })
	enabled, err := os.ReadFile(filepath.Join(g.own, "cgroup.subtree_control"))
	if err != nil || slices.Contains(strings.Fields(string(enabled)), "memory") {
		return err
	}
	if err := setControl(g.own, "cgroup.subtree_control", "+memory"); err != nil {
		return err
	}
	g.undo = append(g.undo, func() error { return setControl(g.own, "cgroup.subtree_control", "-memory") })
	return nil
}

func (g *cgroups) create(name string) (string, error) {
	dir := filepath.Join(g.own, fmt.Sprintf("capacity-%d-%d-%s", os.Getpid(), len(g.undo), name))
	if err := os.Mkdir(dir, 0o755); err != nil {
		return "", err
	}
	g.undo = append(g.undo, func() error { return os.Remove(dir) })
	return dir, nil
}

// limited returns the directory of a new group with so much memory, and no swap space.
func (g *cgroups) limited(name string, bytes uint64) (string, error) {
	dir, err := g.create(name)
	if err != nil {
		return "", err
	}
	limit, swap := "memory.limit_in_bytes", "memory.swappiness"
	if g.unified {
		limit, swap = "memory.max", "memory.swap.max"
	}
	if err := setControl(dir, swap, "0"); err != nil && !errors.Is(err, os.ErrNotExist) {
		return "", err
	}
	return dir, setControl(dir, limit, strconv.FormatUint(bytes, 10))
}

// close removes the groups. Their processes must have ended.
func (g *cgroups) close() (err error) {
	for _, undo := range slices.Backward(g.undo) {
		err = errors.Join(err, undo())
	}
	return err
}

func setControl(dir, name, value string) error {
	f, err := os.OpenFile(filepath.Join(dir, name), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = f.WriteString(value)
	return errors.Join(err, f.Close())
}
