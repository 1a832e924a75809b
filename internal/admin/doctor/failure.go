package doctor

import (
	"errors"
	"fmt"
	"net"
	"strings"

	"bfsd/internal/base/resolve"
	"bfsd/internal/cluster/verdict"
)

// failure is the reason why a replica has given no status. Only some are cured by starting it.
type failure int

const (
	unconnected failure = iota // no connection to its status address
	unnamed                    // the name service knows no such name, as for a pod that is off
	unresolved                 // the name service fails
	silent                     // the kernel accepts the connection, and the process says nothing
	garbled                    // the answer is no status
	foreign                    // the answer is somebody else's
)

// classify takes the error of a request for a status, and whether its connection was accepted.
func classify(err error, accepted bool) failure {
	_, lookupFailed := errors.AsType[*resolve.Error](err)
	_, dialed := errors.AsType[*net.OpError](err) // perhaps the last known address
	switch {
	case accepted && isTimeout(err):
		return silent
	case dialed:
		return unconnected
	case accepted:
		return garbled
	case verdict.NameServiceFailed(err):
		return unresolved
	case lookupFailed:
		return unnamed
	}
	return unconnected
}

// explain refines the verdict on a replica that has given no status.
func (r *Replica) explain(down verdict.Replica) verdict.Replica {
	switch r.failure {
	case unnamed:
		return verdict.Replica{State: verdict.Down, Why: "does not answer: " + r.Error}
	case unresolved:
		return verdict.Replica{State: verdict.Unresolved, Why: "cannot be asked: " + r.Error}
	case silent:
		return verdict.Replica{State: verdict.Down, Why: "accepts connections, but does not answer: its process may hang"}
	case foreign:
		return verdict.Replica{State: verdict.Foreign, Why: "is not at its address: " + r.Error}
	case unconnected, garbled:
	}
	return down
}

// Stopped reports whether a replica may be missing merely because nobody has started it.
func (s Report) Stopped() bool { return len(s.where((*Replica).unreached)) > 0 }

// unreached reports that nothing was found at the replica's status address.
func (r *Replica) unreached() bool {
	return r.Error != "" && (r.failure == unconnected || r.failure == unnamed)
}

const (
	foreignAdvice = "Check that this is the right cluster.toml: bfsd init and bfsd backup restore each make a new cluster. " +
		"If it is, the addresses in it are wrong or taken. Keep the data directories of both."
	lookupAdvice   = "Check the name servers in /etc/resolv.conf on this machine, or put the replicas' names into /etc/hosts."
	hungDiskAdvice = "Look for a frozen file system (fsfreeze, a snapshot of its virtual machine), lost network storage, or errors in dmesg. " +
		"The replica goes on by itself when its disk answers. Keep its store: see docs/recovery.md#a-disk-hangs."
	hungLoopAdvice = "Look into its log, and on its machine for a lack of memory or for reads that hang (vmstat 1, dmesg). Keep its store."
)

func (x *examination) frozenAdvice() string {
	const advice = "Look at the process on its machine with ps -o pid,stat,wchan -C bfsd. In state T it is stopped, and kill -CONT continues it. " +
		"In state D it waits for its disk or for memory: see dmesg. "
	if x.forPage {
		return advice + "Otherwise its network connection may be saturated."
	}
	return advice + "If its network connection is merely saturated, try a longer --timeout."
}

// lookupFaults reports look-ups that failed or were slow, although they hid no replica.
func (s Report) lookupFaults() []Finding {
	var lines []string
	for _, r := range s.Replicas {
		if r.LookupError != "" && r.failure != unnamed && r.failure != unresolved {
			lines = append(lines, fmt.Sprintf("replica %d: %s", r.ID, r.LookupError))
		}
	}
	if len(lines) == 0 {
		return nil
	}
	return []Finding{{Severity: Warning, About: "this machine", What: "its name service is slow or fails:\n" + strings.Join(lines, "\n"), Advice: lookupAdvice}}
}

// abandoned reports whether more than f replicas, so a correct one, have no link to a replica.
func (s Report) abandoned(id uint32, f int) bool {
	without := s.where(func(r *Replica) bool { return r.Up && r.ID != id && verdict.LacksLink(&r.Status, int(id)) })
	return len(without) > f
}
