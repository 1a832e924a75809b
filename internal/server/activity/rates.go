package activity

import (
	"cmp"
	"slices"

	"bfsd/internal/base/quorum"
)

// Caller is a machine behind a front end. A faulty front end may give its machines any name.
type Caller struct {
	Gateway string `json:"gateway"`
	Machine string `json:"machine"` // "": the front end itself, a command or a Go program
}

// Counts are numbers of calls and bytes; in Rates, those of a second.
type Counts struct {
	Changes      float64 `json:"changes"`
	Locks        float64 `json:"locks"`
	Reads        float64 `json:"reads"` // that no cache has answered
	WrittenBytes float64 `json:"written_bytes"`
	ReadBytes    float64 `json:"read_bytes"`
}

// Row is one caller's part of Rates.
type Row struct {
	Caller
	Counts
}

// Rates is the load of the last seconds.
type Rates struct {
	Rows   []Row  `json:"rows"`
	Others Counts `json:"others"` // of all callers without a row
}

// Report is a replica's answer at its status address.
type Report struct {
	Cluster string `json:"cluster"`
	Replica int    `json:"replica"`
	Rates
}

func (c *Counts) fields() [5]*float64 {
	return [...]*float64{&c.Changes, &c.Locks, &c.Reads, &c.WrittenBytes, &c.ReadBytes}
}

func (c Counts) plus(d Counts) Counts {
	return Counts{c.Changes + d.Changes, c.Locks + d.Locks, c.Reads + d.Reads, c.WrittenBytes + d.WrittenBytes, c.ReadBytes + d.ReadBytes}
}

// load ranks callers. It is the number of calls, of which large ones count several times.
func (c Counts) load() float64 {
	const bytesPerCall = 64 << 10
	return c.Changes + c.Locks + c.Reads + (c.WrittenBytes+c.ReadBytes)/bytesPerCall
}

// Combine joins the rates of different replicas, of which f may lie, and puts the busiest first.
// Each number is the highest that f+1 replicas reach, where a missing row counts as zero. Among
// 2f+1 or more it lies between those of two correct replicas. With fewer, ok is false.
func Combine(f int, said []Rates) (combined Rates, ok bool) {
	if len(said) <= 2*f {
		return Rates{}, false
	}
	claims := map[Caller][]Counts{} // by replica, so a repeated row gains no vote
	others := make([]Counts, len(said))
	for i, rates := range said {
		others[i] = rates.Others
		for _, row := range rates.Rows[:min(len(rates.Rows), rowsMax)] {
			if claims[row.Caller] == nil {
				claims[row.Caller] = make([]Counts, len(said))
			}
			claims[row.Caller][i] = claims[row.Caller][i].plus(row.Counts)
		}
	}
	combined.Rows = []Row{}
	for caller, claimed := range claims {
		counts := reached(f, claimed)
		if counts != (Counts{}) {
			combined.Rows = append(combined.Rows, Row{caller, counts})
			continue
		}
		for i := range others { // full tables differ in their small rows
			others[i] = others[i].plus(claimed[i])
		}
	}
	combined.Others = reached(f, others)
	slices.SortFunc(combined.Rows, func(a, b Row) int {
		return cmp.Or(cmp.Compare(b.load(), a.load()), cmp.Compare(a.Gateway, b.Gateway), cmp.Compare(a.Machine, b.Machine))
	})
	return combined, true
}

// reached returns for each field the highest value that f+1 claims reach.
func reached(f int, claims []Counts) (counts Counts) {
	values := make([]float64, len(claims))
	for k, field := range counts.fields() {
		for i := range claims {
			values[i] = *claims[i].fields()[k]
		}
		*field = quorum.Reached(values, f)
	}
	return counts
}

// First keeps the first n rows, and adds the rest to Others.
func (r Rates) First(n int) Rates {
	n = min(n, len(r.Rows))
	first := Rates{Rows: r.Rows[:n], Others: r.Others}
	for _, row := range r.Rows[n:] {
		first.Others = first.Others.plus(row.Counts)
	}
	return first
}
