package main

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"bfsd/bench/internal/result"
	"bfsd/bench/internal/switches"
)

// serverNames are the names of bench/andrew's servers for readers who do not know that program.
var serverNames = map[string]string{
	"bfs":         "bfsd",
	"plain":       "bfsd without replication",
	"ganesha-mem": "NFS-Ganesha in memory",
	"ganesha-vfs": "NFS-Ganesha on a directory",
	"knfsd":       "Linux knfsd on tmpfs",
	"knfsd-ext4":  "Linux knfsd on ext4",
	"gluster":     "GlusterFS",
	"ceph":        "CephFS",
}

var workloadNames = map[string]string{
	"andrew":     "Andrew benchmark",
	"postmark":   "Small files",
	"sequential": "Large file",
	"cp":         "Copy of a large file",
	"cold":       "Aged files after a restart",
	"everyday":   "Everyday jobs",
	"sqlite":     "SQLite",
}

var versionSuffix = regexp.MustCompile(`@(4\.\d)`)

// serverOf splits the target's name into the server and the version of NFS. The version is "" for a
// directory that the user mounted.
func serverOf(t *andrewTarget) (name, version string) {
	if dir, ok := strings.CutPrefix(t.Target, "path:"); ok {
		return dir, ""
	}
	name = strings.Replace(t.Target, result.OffInfix+t.Off, "", 1)
	if match := versionSuffix.FindStringSubmatch(name); match != nil {
		return strings.Replace(name, match[0], "", 1), match[1]
	}
	return name, "3"
}

// readableName labels a target in a chart that stands alone. It adds what s.conditions leaves open.
func (s *andrewSummary) readableName(t *andrewTarget) string {
	server, version := serverOf(t)
	name := cmp.Or(serverNames[server], server)
	if t.Replicas > 0 {
		name += fmt.Sprintf(", %d replicas", t.Replicas)
	}
	if t.Off != "" {
		name += "," + result.OffInfix + switches.Off(t.Off).About()
	}
	if version != "" && len(s.versions()) > 1 {
		name += ", NFS " + version
	}
	if t.Durability != s.Durability {
		name += ", durability " + t.Durability
	}
	return name + result.MachinesSuffix(t.Machines)
}

// versions lists the targets' versions of NFS.
func (s *andrewSummary) versions() (list []string) {
	for i := range s.Targets {
		if _, version := serverOf(&s.Targets[i]); version != "" {
			list = append(list, version)
		}
	}
	slices.Sort(list)
	return slices.Compact(list)
}

func (s *andrewSummary) workloadName() string { return cmp.Or(workloadNames[s.Workload], s.Workload) }

// title tells a series from the others on the page.
func (s *andrewSummary) title() string {
	title := s.workloadName()
	if slices.ContainsFunc(s.Targets, func(t andrewTarget) bool { return t.Machines > 1 }) {
		title += " on several machines"
	}
	switch {
	case len(s.faulted()) > 0:
		title += " under faults"
	case s.Neighbour:
		title += " beside a neighbour that writes"
	case slices.ContainsFunc(s.Targets, func(t andrewTarget) bool { return t.Probe != nil }):
		title += " beside a second writer"
	}
	return title + ": " + s.conditions()
}

func (s *andrewSummary) conditions() string {
	var list []string
	for _, c := range []struct{ format, value string }{
		{"NFS %s", strings.Join(s.versions(), " and ")},
		{"durability %s", s.Durability},
		{"%s client", s.Client},
		{"%s network", s.Network},
		{"%s latency", s.Latency},
		{"modelled disks with %s flushes", s.Flush},
	} {
		if c.value != "" {
			list = append(list, fmt.Sprintf(c.format, c.value))
		}
	}
	return strings.Join(list, ", ")
}
