package main

import (
	"fmt"

	"bfsd/fsstate/fsop"
	"bfsd/internal/admin/operator"
	"bfsd/internal/base/terminal"
	"bfsd/internal/cluster/exports"
)

// printSeals says which directories are write-once, in lines that begin with a prefix, and warns.
func printSeals(p *process, prefix string, r *fsop.GetSealsResult) {
	for i, s := range r.Seals {
		switch {
		case s.Protects():
			fmt.Fprintf(p.stdout, "%s%s is write-once: a file is sealed %s after its last change, and kept for %s\n",
				prefix, terminal.Quote(s.Path), exports.Period(s.After), exports.Period(s.Keep))
		case exports.SealAt(r.Seals[:i], s.Path).Protects():
			fmt.Fprintf(p.stdout, "%s%s is an exception: its files are not sealed\n", prefix, terminal.Quote(s.Path))
		}
	}
	warnOfSeals(p, r)
}

func warnOfSeals(p *process, r *fsop.GetSealsResult) {
	for _, warning := range operator.SealWarnings(r) {
		fmt.Fprintln(p.stderr, warning)
	}
}

// sealsAsJSON has zeros for a directory that is not write-once.
func sealsAsJSON(r *fsop.GetSealsResult) []map[string]any {
	list := make([]map[string]any, len(r.Seals))
	for i, s := range r.Seals {
		list[i] = map[string]any{"path": s.Path, "seal_after_seconds": s.After / fsop.Second, "keep_seconds": s.Keep / fsop.Second}
	}
	return list
}
