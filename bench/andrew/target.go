package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"bfsd/bench/internal/result"
	"bfsd/bench/internal/switches"
)

// Names of targets.
const (
	targetBFS         = "bfs"
	targetPlain       = "plain"
	targetGoNFS       = "go-nfs"
	targetGaneshaMem  = "ganesha-mem"
	targetGaneshaVFS  = "ganesha-vfs"
	targetKnfsd       = "knfsd"
	targetKnfsdExt4   = "knfsd-ext4"
	targetCeph        = "ceph"
	targetGluster     = "gluster"
	targetLeastWork   = "least-work"
	targetPathPrefix  = "path:"
	version4Suffix    = "@4." // and the minor version
	durabilityMemory  = "memory"
	durabilityOS      = "os"
	durabilityDisk    = "disk"
	durabilityUnknown = "unknown"
)

// target is a server to measure.
type target struct {
	name    string
	version int          // of NFS: 4, or 0 for 3
	minor   int          // of version 4
	old     bool         // it runs the version of bfsd that --old names
	off     switches.Off // the optimisations that this variant of bfs lacks
	about   string
	// durability is that of an acknowledged write; "": as given by --durability.
	durability string
	// missing returns why the target cannot run here or with this workload; nil: it always can.
	missing func(o options) error
	// start starts it. The server may not answer yet.
	start func(ctx context.Context, b *benchmark, s *server, t trial) error
}

var targets = []target{
	{name: targetBFS, about: "bfsd: replicas and a gateway", start: startBfsd},
	{name: targetPlain, about: "bfsd's server and file system without replication, in memory", durability: durabilityMemory, start: startBfsd},
	{name: targetGoNFS, about: "bfsd's file system without replication behind willscott/go-nfs, in memory", durability: durabilityMemory, start: startBfsd},
	{
		name: targetGaneshaMem, about: "nfs-ganesha, files in its memory", durability: durabilityMemory,
		missing: missingGaneshaMem, start: startGanesha,
	},
	{
		name: targetGaneshaVFS, about: "nfs-ganesha on a directory of this machine; it syncs data, but not names", durability: durabilityOS,
		missing: missingGaneshaVFS, start: startGanesha,
	},
	{
		name: targetKnfsd, about: "the Linux kernel's server, on tmpfs", durability: durabilityMemory,
		missing: missingKnfsd, start: startKnfsd,
	},
	{
		name: targetKnfsdExt4, about: "the Linux kernel's server, on ext4 in a file of this machine; it syncs each change", durability: durabilityDisk,
		missing: missingKnfsd, start: startKnfsd,
	},
	{
		name: targetGluster, about: "GlusterFS with three copies, behind nfs-ganesha; it syncs data, but not names", durability: durabilityOS,
		missing: missingGluster, start: startPeer,
	},
	{
		name: targetCeph, about: "CephFS with three copies, behind nfs-ganesha; it syncs data, but not names", durability: durabilityOS,
		missing: missingCeph, start: startPeer,
	},
}

// label is the target's name as given, or that of its variant or twin.
func (t target) label() string {
	label := t.name
	if t.version == 4 {
		label += version4Suffix + strconv.Itoa(t.minor)
	}
	if t.off != "" {
		label += result.OffInfix + string(t.off)
	}
	if t.old {
		label += oldSuffix
	}
	return label
}

func (t target) isBfsd() bool {
	return t.name == targetBFS || t.name == targetPlain || t.name == targetGoNFS
}

func isBFS(name string) bool {
	t, err := findTarget(name)
	return err == nil && t.name == targetBFS
}

func isPath(name string) bool { return strings.HasPrefix(name, targetPathPrefix) }

// findTarget finds a target by name. A path is a target too, without a server to start.
func findTarget(name string) (target, error) {
	if isPath(name) {
		dir := strings.TrimPrefix(name, targetPathPrefix)
		if info, err := os.Stat(dir); err != nil || !info.IsDir() {
			return target{}, fmt.Errorf("target %s: %q is not a directory", name, dir)
		}
		return target{name: name, about: "a directory on anything mounted on this machine", durability: durabilityUnknown}, nil
	}
	if name == targetLeastWork {
		return leastWork, nil
	}
	server, digit, version4 := strings.Cut(name, version4Suffix)
	minor := map[string]int{"1": 1, "2": 2}[digit]
	i := slices.IndexFunc(targets, func(t target) bool { return t.name == server && (!version4 || minor > 0 && server != targetGoNFS) })
	if i < 0 {
		return target{}, fmt.Errorf("no target is called %q; there are %s, %s and %sDIR", name, strings.Join(targetNames(), ", "), targetLeastWork, targetPathPrefix)
	}
	t := targets[i]
	if version4 {
		t.version, t.minor, t.about = 4, minor, t.about+", by NFS version 4."+digit
	}
	return t, nil
}

func targetNames() []string { return result.Distinct(targets, func(t target) string { return t.name }) }

// targetHelp lists the targets with descriptions, for --help.
func targetHelp() string {
	var list []string
	for _, t := range append(slices.Clip(targets), leastWork) {
		list = append(list, fmt.Sprintf("%s (%s)", t.name, t.about))
	}
	list = append(list, fmt.Sprintf("NAME@4.1 and NAME@4.2 (any of them but %s, by that version of NFS instead of 3)", targetGoNFS))
	return strings.Join(append(list, targetPathPrefix+"DIR (a directory on anything mounted on this machine)"), ", ")
}

// promises is the durability of a target with these options.
func (t target) promises(o options) string { return cmp.Or(t.durability, o.Durability) }

// syncs reports whether a target waits for a disk, at least for written data.
func (t target) syncs(o options) bool {
	_, isPeer := peers[t.name]
	return t.promises(o) == durabilityDisk || t.name == targetGaneshaVFS || isPeer
}

// choose returns the targets to run, and those that cannot run here, with the reason.
func (o options) choose() (chosen []target, left []result.Skipped, err error) {
	offs, err := switches.Parse(o.Switches)
	if err != nil {
		return nil, nil, err
	}
	var reasons []error
	for _, name := range o.Targets {
		t, err := findTarget(name)
		if err != nil {
			return nil, nil, err
		}
		if t.missing != nil {
			if err := t.missing(o); err != nil {
				left = append(left, result.Skipped{Target: name, Reason: err.Error()})
				reasons = append(reasons, fmt.Errorf("%s: %w", name, err))
				continue
			}
		}
		chosen = append(chosen, t.variants(offs)...)
	}
	if len(chosen) == 0 {
		return nil, nil, fmt.Errorf("none of the targets can run here: %w", errors.Join(reasons...))
	}
	return chosen, left, nil
}
