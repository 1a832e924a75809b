package main

import (
	"fmt"
	"slices"
	"strings"

	"bfsd/bench/internal/result"
	"bfsd/replica/config"
)

// optimisation is a switch in cluster.toml.
type optimisation struct {
	name  string
	field func(*config.Optimisations) *bool
	about string // description for the table
}

// optimisations lists all switches with their names in cluster.toml.
var optimisations = []optimisation{
	{"macs", func(o *config.Optimisations) *bool { return &o.MACs }, "MACs, not signatures"},
	{"batching", func(o *config.Optimisations) *bool { return &o.Batching }, "batching"},
	{"digest_replies", func(o *config.Optimisations) *bool { return &o.DigestReplies }, "digest replies"},
	{"tentative", func(o *config.Optimisations) *bool { return &o.Tentative }, "tentative execution"},
	{"read_only", func(o *config.Optimisations) *bool { return &o.ReadOnly }, "reading without order"},
	{"large_requests", func(o *config.Optimisations) *bool { return &o.LargeRequests }, "large requests apart"},
	{"piggyback", func(o *config.Optimisations) *bool { return &o.Piggyback }, "piggy-backed commits"},
	{"early_propose", func(o *config.Optimisations) *bool { return &o.EarlyPropose }, "early proposals (durability disk)"},
}

// everything stands for all switches at once.
const everything = "everything"

// switchOff disables one switch, or everything; "" disables none.
func switchOff(o *config.Optimisations, name string) {
	for _, s := range optimisations {
		if name == s.name || name == everything {
			*s.field(o) = false
		}
	}
}

// about describes a switch.
func about(name string) string {
	for _, s := range optimisations {
		if s.name == name {
			return s.about
		}
	}
	return name
}

// parseSwitches resolves --switches to names.
func parseSwitches(list []string) ([]string, error) {
	known := append(result.Distinct(optimisations, func(s optimisation) string { return s.name }), everything)
	if slices.Equal(list, []string{"all"}) {
		return known, nil
	}
	for i, name := range list {
		if !slices.Contains(known, name) {
			return nil, fmt.Errorf("--switches: there is no switch %q, but all, %s", name, strings.Join(known, ", "))
		}
		if slices.Contains(list[:i], name) {
			return nil, fmt.Errorf("--switches names %s twice", name)
		}
	}
	return list, nil
}
