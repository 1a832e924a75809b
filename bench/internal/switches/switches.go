// Package switches is the flag --switches of bench/null and bench/andrew, which turns the
// protocol's optimisations off. It knows their names in cluster.toml, and not what they do.
package switches

import (
	"fmt"
	"slices"
	"strings"

	"bfsd/bench/internal/result"
	"bfsd/replica/config"
)

// Help explains the flag's value.
const Help = "names from [optimisations] in cluster.toml, several at once as tentative+digest_replies, everything (all at once), or all (each in turn)"

// Off names the optimisations that one cluster lacks: names joined by +, or Everything. With ""
// all are on.
type Off string

const (
	// ReadOnly orders every operation. Gateways then have no cache either.
	ReadOnly Off = "read_only"
	// Following is the gateways' cache.
	Following Off = "following"
	// Everything is all optimisations at once.
	Everything Off = "everything"
)

// All is the flag's value for each optimisation in turn, and then Everything.
const All = "all"

// optimisation is a switch in cluster.toml.
type optimisation struct {
	name  string
	field func(*config.Optimisations) *bool
	about string // for tables
}

var optimisations = []optimisation{
	{"macs", func(o *config.Optimisations) *bool { return &o.MACs }, "MACs, not signatures"},
	{"batching", func(o *config.Optimisations) *bool { return &o.Batching }, "batching"},
	{"digest_replies", func(o *config.Optimisations) *bool { return &o.DigestReplies }, "digest replies"},
	{"tentative", func(o *config.Optimisations) *bool { return &o.Tentative }, "tentative execution"},
	{"read_only", func(o *config.Optimisations) *bool { return &o.ReadOnly }, "read-only operations"},
	{"large_requests", func(o *config.Optimisations) *bool { return &o.LargeRequests }, "separate request transmission"},
	{"piggyback", func(o *config.Optimisations) *bool { return &o.Piggyback }, "piggy-backed commits"},
	{"early_propose", func(o *config.Optimisations) *bool { return &o.EarlyPropose }, "early proposals (durability disk)"},
	{"following", func(o *config.Optimisations) *bool { return &o.Following }, "the gateway's cache"},
}

// Parse resolves the flag to a list without duplicates. Within an Off, names have a fixed order.
func Parse(list []string) ([]Off, error) {
	names := result.Distinct(optimisations, func(o optimisation) string { return o.name })
	if slices.Equal(list, []string{All}) {
		list = append(slices.Clone(names), string(Everything))
	}
	var offs []Off
	for _, text := range list {
		off, err := parseOne(text, names)
		if err != nil {
			return nil, err
		}
		if slices.Contains(offs, off) {
			return nil, fmt.Errorf("--switches names %s twice", off)
		}
		offs = append(offs, off)
	}
	return offs, nil
}

func parseOne(text string, names []string) (Off, error) {
	if Off(text) == Everything {
		return Everything, nil
	}
	for name := range strings.SplitSeq(text, "+") {
		if !slices.Contains(names, name) {
			return "", fmt.Errorf("--switches: there is no switch %q; give %s or %s alone, or any of %s",
				name, All, Everything, strings.Join(names, ", "))
		}
	}
	return Off(strings.Join(result.Where(names, Off(text).has), "+")), nil
}

func (off Off) has(name string) bool {
	return off == Everything || slices.Contains(strings.Split(string(off), "+"), name)
}

// Apply turns the optimisations off.
func (off Off) Apply(on *config.Optimisations) {
	for _, o := range optimisations {
		if off.has(o.name) {
			*o.field(on) = false
		}
	}
}

// About describes the optimisations in words.
func (off Off) About() string {
	if off == Everything {
		return string(off)
	}
	var words []string
	for _, o := range optimisations {
		if off.has(o.name) {
			words = append(words, o.about)
		}
	}
	return strings.Join(words, " and ")
}
