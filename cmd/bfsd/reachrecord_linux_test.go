package main

import (
	"maps"
	"slices"
	"strings"
)

// This file is the oracle of TestNobodyReachesMoreThanACommandNamed: a record of what commands have
// named, by docs/exports.md. It uses nothing of the product, and knows no entries and no order.

const (
	ownHost       = "own host"
	strangerHost  = "stranger"
	laterGateways = "later gateways" // a front end in the record, for what all front ends were given
	nobodyUser    = 65534
)

// terms are those on which a host may use a directory.
type terms struct {
	readOnly bool
	squash   string // none, root or all
	boundTo  uint32 // with all: the user in place of nobody, if not 0
}

var (
	asAnybody    = terms{squash: "none"}
	rootSquashed = terms{squash: "root"}
)

// flagged returns the terms of an added host, for the value of --squash.
func flagged(squash string) terms {
	if squash == "" {
		return rootSquashed
	}
	return terms{squash: squash}
}

// actor returns the user as whom a call is executed.
func (t terms) actor(user uint32) uint32 {
	switch {
	case t.boundTo != 0:
		return t.boundTo
	case t.squash == "all", t.squash == "root" && user == 0:
		return nobodyUser
	}
	return user
}

func (t terms) withoutRoot() terms {
	if t.squash == "none" {
		t.squash = "root"
	}
	return t
}

// way is a host at a front end. The host is ownHost, strangerHost, a network, or the name of a certificate.
type way struct{ frontEnd, host string }

func (w way) isNetwork() bool { return strings.Contains(w.host, "/") }

// namedRights has the terms of each way to each exported directory. Other ways are refused.
type namedRights map[string]map[way]terms

func (r namedRights) exported() []string { return slices.Sorted(maps.Keys(r)) }

// in returns the ways to a directory, which belongs to / unless it is exported.
func (r namedRights) in(dir string) map[way]terms {
	if r[dir] == nil {
		return r["/"]
	}
	return r[dir]
}

// give exports the directory if need be, and others keep their rights in it.
func (r namedRights) give(dir string, w way, t terms) {
	r[dir] = maps.Clone(r.in(dir))
	r[dir][w] = t
}

func (r namedRights) take(from func(way) bool) {
	for _, ways := range r {
		maps.DeleteFunc(ways, func(w way, _ terms) bool { return from(w) })
	}
}

func (r namedRights) clone() namedRights {
	c := namedRights{}
	for dir, ways := range r {
		c[dir] = maps.Clone(ways)
	}
	return c
}

func (r namedRights) serves(w way) bool {
	return slices.ContainsFunc(r.exported(), func(dir string) bool { return r.has(dir, w) })
}

func (r namedRights) has(dir string, w way) bool {
	_, found := r.in(dir)[w]
	return found
}

// addGateway records what a gateway gets whatever its command names.
func (r namedRights) addGateway(name, squash string) {
	for _, ways := range r {
		t, found := ways[way{laterGateways, ownHost}]
		if found && squash != "none" {
			t = t.withoutRoot()
		}
		if found {
			ways[way{name, ownHost}] = t
		}
	}
}

// addLikeAll records a gateway whose command names no directory.
func (r namedRights) addLikeAll(name, squash string, others []string) {
	if len(r) > 1 {
		return
	}
	t := flagged(squash)
	for _, other := range others {
		theirs, found := r["/"][way{other, ownHost}]
		if !found || theirs.boundTo != 0 {
			return
		}
		t.readOnly = t.readOnly || theirs.readOnly
	}
	r["/"][way{name, ownHost}] = t
}

// addLike records a gateway with --like, and without --squash.
func (r namedRights) addLike(name, model string) {
	for _, ways := range r {
		if ways[way{model, ownHost}].boundTo != 0 {
			continue
		}
		for _, host := range []string{ownHost, officeNetwork, labNetwork} {
			t, found := ways[way{model, host}]
			if found {
				ways[way{name, host}] = t.withoutRoot()
			}
		}
	}
}

// share records a network that gets each directory of a front end's own host. If it has some
// already, only its squashing follows the flag, and without a flag nothing changes.
func (r namedRights) share(w way, squash string) {
	if r.serves(w) && squash == "" {
		return
	}
	model := way{w.frontEnd, ownHost}
	if r.serves(w) {
		model = w
	}
	for _, ways := range r {
		t, found := ways[model]
		if found && t.squash != "all" {
			t.squash = flagged(squash).squash
		}
		if found {
			ways[w] = t
		}
	}
}

// closeReplicas leaves the replicas to one network, and to the hosts with certificates.
func (r namedRights) closeReplicas(network string) {
	r.take(func(w way) bool {
		byAddress := w.host == ownHost || w.isNetwork()
		return w.frontEnd == laterGateways || (slices.Contains(fourReplicas, w.frontEnd) && byAddress && w.host != network)
	})
}

var fourReplicas = []string{"replica-0", "replica-1", "replica-2", "replica-3"}
