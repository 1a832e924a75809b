package main

import (
	"fmt"
	"io"
	"os"

	"bfsd/bench/internal/result"
	"bfsd/internal/admin/bench/compare"
	"bfsd/internal/admin/bench/workload"
	"bfsd/internal/test/kernelclient"
)

// chooseAuto sets up the comparison that is closest to what users get, of those that can run here.
// Both servers always have the same durability.
func (o *options) chooseAuto() {
	const inMemory = "bfsd is compared with bfsd plain, the same server without replication, both in memory"
	o.Client, o.Durability = clientKernel, durabilityMemory
	if err := kernelclient.Available(); err != nil {
		o.Client, o.Targets = clientLibrary, []string{targetBFS, targetPlain}
		why := fmt.Sprintf("Nothing can be mounted here (%v)", err)
		if os.Geteuid() != 0 {
			why = "Only root can mount"
		}
		o.fallback = why + ". So " + inMemory + ", through the library client. That client has no cache and runs no compiler, so it shows the full cost of each call."
	} else if err := missingKnfsd(*o); err != nil {
		o.Targets = []string{targetBFS + "@4.2", targetPlain + "@4.2"}
		o.fallback = fmt.Sprintf("Linux's own server cannot run here: %v. So %s.", err, inMemory)
	} else {
		o.Targets, o.Durability = []string{targetBFS + "@4.2", targetKnfsdExt4 + "@4.2"}, durabilityDisk
	}
}

// printBrief prints the result of --auto in 80 columns.
func (s *summary) printBrief(w io.Writer, kind workload.Kind) error {
	names := map[string]string{targetBFS: "bfsd", targetPlain: "bfsd plain", targetKnfsdExt4: "Linux knfsd"}
	var columns []compare.Column
	for _, t := range s.Targets {
		found, err := findTarget(t.Target)
		if err != nil || t.Failed > 0 || t.Fault != faultNone || t.Machines > 0 || s.Neighbour {
			return s.print(w) // only the long form has failed runs, faults, variants, twins and further machines
		}
		columns = append(columns, compare.Column{Name: names[found.name], Phases: t.Phases, Rates: t.Rates, Total: t.Total, SyncsPerChange: t.SyncsPerChange})
	}
	if len(columns) == 0 { // interrupted
		return nil
	}
	version := map[string]string{clientKernel: "4.2", clientLibrary: "3"}[s.Client]
	fmt.Fprintf(w, "\nWorkload %s, %d files, NFS %s, durability %s, %d replicas\n\n", s.Workload, s.Files, version, s.Durability, s.Targets[0].Replicas)
	if err := compare.Print(w, kind, columns); err != nil {
		return err
	}
	fmt.Fprintln(w)
	if columns[0].SyncsPerChange > 0 {
		fmt.Fprint(w, compare.Wrap(result.SyncsMeaning))
	}
	s.printNotes(w)
	return nil
}
