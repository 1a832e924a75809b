// Package defence counts how often the defences against faulty members fire. Without a fault they
// must be rare, because each adds to the load that has set it off. The simulator and the worlds check
// that, and the benchmarks print the counts.
package defence

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
)

// Kind names a count.
type Kind string

// The defences. Replicas' messages count at each receiver.
const (
	ViewChanges     Kind = "views left"
	Wishes          Kind = "wishes"
	Refusals        Kind = "refusals" // no caution begins without them
	Fetches         Kind = "fetches of bodies"
	Retransmissions Kind = "retransmissions"
	Avoided         Kind = "avoided replicas"
	SentToAll       Kind = "requests sent to all"
	Rests           Kind = "rests without a lease"
)

// The work with which they are compared.
const (
	Calls    Kind = "calls"
	Messages Kind = "messages" // without those of state transfers
)

// Limit is how often a defence may fire without a fault.
type Limit struct {
	Kind      Kind
	Percent   uint64 // of the calls
	PerClient uint64 // on top, while a client adapts to a new load
}

// Limits has one for each defence.
var Limits = []Limit{
	{Kind: ViewChanges},
	{Kind: Wishes},
	{Kind: Refusals},
	{Kind: Rests},
	{Kind: Fetches, Percent: 2, PerClient: 16}, // VOUCHes can overtake a sample on a busy link
	{Kind: Retransmissions, Percent: 1, PerClient: 1},
	{Kind: Avoided, Percent: 1, PerClient: 2},
	{Kind: SentToAll, Percent: 10, PerClient: 16},
}

// Onset is how many calls each program makes before the clients' counts begin. Until results
// come, a client cannot tell a sudden queue from a silent primary, and its timeout grows slowly.
const Onset = 4

// Counts is the sum over some members. It lacks the kinds that their releases do not report.
type Counts map[Kind]uint64

// sources maps the beginnings of metrics' series to their counts.
var sources = map[string]Kind{
	`bfsd_view_changes_total`:                           ViewChanges,
	`bfsd_messages_received_total{kind="BLAME"`:         Wishes,
	`bfsd_messages_received_total{kind="REFUSE"`:        Refusals,
	`bfsd_messages_received_total{kind="FETCH-REQUEST"`: Fetches,
	`bfsd_client_retransmissions_total`:                 Retransmissions,
	`bfsd_client_replicas_avoided_total`:                Avoided,
	`bfsd_client_sent_to_all_total`:                     SentToAll,
	`bfsd_lease_rests_total`:                            Rests,
	`bfsd_client_calls_started_total`:                   Calls,
	`bfsd_messages_received_total`:                      Messages,
	`bfsd_link_frames_sent_total{peer="clients"`:        Messages,
}

// AddMetrics adds a member's page of metrics.
func (c Counts) AddMetrics(page string) error {
	for line := range strings.Lines(page) {
		for series, kind := range sources {
			if !strings.HasPrefix(line, series) {
				continue
			}
			fields := strings.Fields(line)
			value, err := strconv.ParseFloat(fields[len(fields)-1], 64)
			if err != nil {
				return fmt.Errorf("counting %s: %w", kind, err)
			}
			c[kind] += uint64(value)
		}
	}
	return nil
}

// Since returns the growth from earlier counts of the same processes.
func (c Counts) Since(before Counts) Counts {
	grown := Counts{}
	for kind, count := range c {
		grown[kind] = count - before[kind]
	}
	return grown
}

// Check names the defences that have fired too often for a time without a fault.
func (c Counts) Check(clients int) (err error) {
	for _, l := range Limits {
		most := c[Calls]*l.Percent/100 + l.PerClient*uint64(clients)
		if c[l.Kind] > most {
			err = errors.Join(err, fmt.Errorf("%d %s in %d calls without a fault, want %d at most", c[l.Kind], l.Kind, c[Calls], most))
		}
	}
	return err
}
