package main

import (
	"fmt"
	"slices"

	"bfsd/bench/internal/disk"
	"bfsd/internal/admin/bench/workload"
	"bfsd/internal/test/kernelclient"
)

// largeFile reports whether the workload has one.
func (o *options) largeFile() bool {
	return slices.Contains([]string{workload.Sequential, workload.LargeCopy, workload.Everyday, workload.Writers}, o.Workload)
}

// notes says what makes this comparison unlike one between real machines, and whom that flatters.
// kernel is the kind of the kernel client, if there is one.
func (b *benchmark) notes(kernel string) (notes []string) {
	o := b.options
	note := func(applies bool, format string, args ...any) {
		if applies {
			notes = append(notes, fmt.Sprintf(format, args...))
		}
	}
	runs := func(name string) bool {
		return slices.ContainsFunc(b.targets, func(t target) bool { return t.name == name })
	}
	someSync := slices.ContainsFunc(b.targets, func(t target) bool { return t.syncs(o) })
	realDisk := someSync && !disk.InMemory(o.dataDir())
	large := o.largeFile()
	inUML := (runs(targetKnfsd) || runs(targetKnfsdExt4)) && o.knfsdKind() == kernelclient.UML
	shared := "cores"
	if realDisk && o.Durability == durabilityDisk {
		shared = "cores and one disk"
	}

	note(o.fallback != "", "%s", o.fallback)
	note(runs(targetBFS), "All replicas share the client's %s, which flatters a single server.", shared)
	note(o.mostMachines() > 1, "The machines share this one's cores, so every server's times grow with their number. "+
		"Times and rates are the mean of the machines, calls their sum.")
	note(o.mostMachines() > 1 && o.Network != "", "The machines share one link, too.")
	note(kernel == string(kernelclient.UML), "The client runs in user-mode Linux, which is slow and so brings all ratios closer to 1.")
	note(kernel == string(kernelclient.VM), "The client runs in an emulated machine, which is slow and so brings all ratios closer to 1.")
	note(inUML && !large, "knfsd runs in user-mode Linux, on one core, which flatters the others.")
	note(inUML && large, "knfsd runs in user-mode Linux, where large transfers stall: its figures say nothing about a real server.")
	note(runs(targetKnfsdExt4) && realDisk, "knfsd's ext4 lies in a file, so its syncs pass two journals, which flatters the others.")
	note(runs(targetGaneshaVFS) && (!large || o.Workload == workload.Everyday), "ganesha-vfs syncs data but not names, which flatters it.")
	note(runs(targetCeph) || runs(targetGluster), "Ceph and Gluster keep three copies, encrypt nothing, and do not sync each new name, which flatters them.")
	note(someSync && !realDisk && o.Flush == 0, "%s is in memory, so syncs cost nothing: name a disk with --scratch (for make: SCRATCH=DIR).", o.dataDir())
	note(b.uncounted != nil, "The servers' syncs were not counted: %v.", b.uncounted)
	for _, t := range b.targets {
		note(t.off == "" && someSync && !t.syncs(o) && t.durability != durabilityUnknown, "%s does not sync, which flatters it.", t.label())
	}
	return notes
}
