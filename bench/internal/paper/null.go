package paper

import (
	"fmt"

	"bfsd/bench/internal/result"
	"bfsd/internal/admin/bench/measure"
)

// table1 has the latencies of null operations in milliseconds, with one client and four replicas.
var table1 = []struct {
	op                                string // as bench/null names it
	readWrite, readOnly, unreplicated float64
}{
	{"0/0", 3.35, 1.62, 0.82},
	{"4k/0", 14.19, 6.98, 4.62},
	{"0/4k", 8.01, 5.94, 4.66},
}

// NullLatency is a result of bench/null's part groups.
type NullLatency struct {
	Op                string
	ReadOnly          bool
	Replicas, Clients int
	// Seconds is nil if no run succeeded. Its ratio is that to the unreplicated server.
	Seconds *measure.Statistic
}

// Null returns table 1, or nil if none of its operations was measured as in the paper.
func Null(ours []NullLatency) *result.Table {
	const replicas = 4
	t := &result.Table{
		Caption: "The paper's table 1 beside ours: milliseconds for a null operation, with one client and four replicas. " +
			"× is the ratio to the unreplicated server.",
		Head: []string{"argument/result", "read-write", "read-only", "without replication"},
		Notes: []string{hardware + " Its unreplicated server used plain UDP, where ours uses TLS. " +
			"Here one machine runs all processes, so the replicas share its CPUs."},
	}
	for _, theirs := range table1 {
		find := func(replicas int, readOnly bool) *measure.Statistic {
			for _, l := range ours {
				if l.Op == theirs.op && l.Clients == 1 && l.Replicas == replicas && l.ReadOnly == readOnly {
					return l.Seconds
				}
			}
			return nil
		}
		readWrite, readOnly, unreplicated := find(replicas, false), find(replicas, true), find(0, false)
		if readWrite == nil && readOnly == nil {
			continue
		}
		if unreplicated == nil {
			unreplicated = find(0, true)
		}
		cell := func(ms float64) string { return fmt.Sprintf("%.2f %s", ms, result.Ratio(ms/theirs.unreplicated)) }
		t.Rows = append(t.Rows,
			[]string{"OSDI '99: " + theirs.op, cell(theirs.readWrite), cell(theirs.readOnly), fmt.Sprintf("%.2f", theirs.unreplicated)},
			[]string{"ours: " + theirs.op, milliseconds(readWrite), milliseconds(readOnly), milliseconds(unreplicated)})
	}
	if len(t.Rows) == 0 {
		return nil
	}
	return t
}

func milliseconds(s *measure.Statistic) string {
	if s == nil {
		return "-"
	}
	text := fmt.Sprintf("%.3f", s.Median*1e3)
	if s.Ratio != nil {
		text += " " + result.Ratio(*s.Ratio)
	}
	return text
}
