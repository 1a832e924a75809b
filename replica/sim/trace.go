package sim

import (
	"fmt"
	"strings"

	"bfsd/replica/wire"
)

// traced formats a frame as one line, on demand.
type traced struct{ frame []byte }

// String implements fmt.Stringer.
func (t traced) String() string {
	m, err := wire.Decode(t.frame)
	if err != nil {
		return fmt.Sprintf("garbage of %d bytes", len(t.frame))
	}
	return describe(m)
}

// short formats a principal as r2 or c100.
type short wire.Principal

// String implements fmt.Stringer.
func (p short) String() string {
	if p.Role == wire.RoleReplica {
		return fmt.Sprintf("r%d", p.ID)
	}
	return fmt.Sprintf("c%d", p.ID)
}

func describe(m wire.Message) string {
	switch m := m.(type) {
	case *wire.Request:
		return fmt.Sprintf("REQUEST c%d/%d #%d flags %d %q", m.Client, m.Slot, m.Number, m.Flags, clip(m.Op))
	case *wire.PrePrepare:
		var b strings.Builder
		for i, r := range m.Requests() {
			if r == nil {
				fmt.Fprintf(&b, " digest %v", m.Entries[i].Digest)
			} else {
				fmt.Fprintf(&b, " c%d/%d#%d", r.Client, r.Slot, r.Number)
			}
		}
		return fmt.Sprintf("PRE-PREPARE v%d n%d %v:%s%s", m.View, m.Seq, m.BatchDigest(), b.String(), describeVotes(m.Commits))
	case *wire.Prepare:
		return fmt.Sprintf("PREPARE v%d n%d %v%s", m.View, m.Seq, m.Digest, describeVotes(m.Commits))
	case *wire.Commit:
		return fmt.Sprintf("COMMIT v%d n%d %v", m.View, m.Seq, m.Digest)
	case *wire.Refuse:
		return fmt.Sprintf("REFUSE v%d stuck=%t, clients %v", m.View, m.Stuck, m.Clients)
	case *wire.RequestAck:
		return fmt.Sprintf("REQUEST-ACK c%d/%d #%d %v", m.Client, m.Slot, m.Number, m.Digest)
	case *wire.Remind:
		return fmt.Sprintf("REMIND v%d n%d %v", m.View, m.Seq, m.Digest())
	case *wire.Retry:
		return fmt.Sprintf("RETRY c%d/%d #%d %v", m.Client, m.Slot, m.Number, m.Digest)
	case *wire.Vouch:
		return fmt.Sprintf("VOUCH c%d/%d #%d %v", m.Client, m.Slot, m.Number, m.Digest)
	case *wire.Reply:
		return fmt.Sprintf("REPLY v%d n%d c%d/%d #%d tentative=%t read=%t %v %q%s", m.View, m.Seq, m.Client, m.Slot, m.Number, m.Tentative, m.ReadOnly,
			m.Digest, clip(m.Result), describeWatching(m))
	case *wire.Follow:
		return fmt.Sprintf("FOLLOW #%d, lets go of #%d", m.Number, m.LetGo)
	case *wire.Promise:
		return fmt.Sprintf("PROMISE #%d changed n%d recall=%t", m.Number, m.Changed, m.Recall)
	case *wire.Renew:
		return fmt.Sprintf("RENEW #%d table %x applied %d", m.Number, m.Table, m.Applied)
	case *wire.Lease:
		return fmt.Sprintf("LEASE #%d table %x recalls %d %x", m.Number, m.Table, m.Recalls, m.Objects)
	case *wire.Checkpoint:
		return fmt.Sprintf("CHECKPOINT of r%d n%d %v", m.Replica, m.Seq, m.Root)
	case *wire.Seal:
		return fmt.Sprintf("SEAL n%d %v", m.Seq, m.Root)
	case *wire.ViewChange:
		return fmt.Sprintf("VIEW-CHANGE of r%d v%d h%d C%s P%s Q%s", m.Replica, m.View, m.Stable,
			braced(m.Checkpoints, describeRef), braced(m.Prepared, describeEntry), braced(m.PrePrepared, describeEntry))
	case *wire.NewView:
		from := braced(m.ViewChanges, func(vc *wire.ViewChange) string { return fmt.Sprint(vc.Replica) })
		return fmt.Sprintf("NEW-VIEW v%d from %s start n%d plan %v", m.View, from, m.Start.Seq, m.Plan)
	case *wire.Status:
		return fmt.Sprintf("STATUS v%d active=%t h%d executed=%d pre-prepared=%s prepared=%s committed=%s view-changes=%b", m.View, m.Active,
			m.Stable, m.Executed, describeBits(m.Stable, m.PrePrepared), describeBits(m.Stable, m.Prepared), describeBits(m.Stable, m.Committed), m.ViewChanges)
	case *wire.QueryStable:
		return fmt.Sprintf("QUERY-STABLE #%x new=%t until n%d", m.Nonce, m.New, m.Until)
	case *wire.ReplyStable:
		return fmt.Sprintf("REPLY-STABLE #%x sound=%t vouched=%t v%d n%d", m.Nonce, m.Sound, m.Vouched, m.View, m.Prepared)
	case *wire.FetchRequest:
		return fmt.Sprintf("FETCH-REQUEST %v", m.Digests)
	case *wire.RequestBody:
		return fmt.Sprintf("REQUEST-BODY with %d requests, %d batches", len(m.Bodies), len(m.Batches))
	case *wire.Decided:
		return "DECIDED" + describeVotes(m.Batches)
	case *wire.Fetch:
		return fmt.Sprintf("FETCH %v of state %v", m.Digests, m.Root)
	case *wire.MetaData:
		return fmt.Sprintf("META-DATA not %v but n%d %v", m.Root, m.Stable.Seq, m.Stable.Root)
	case *wire.Data:
		return fmt.Sprintf("DATA %d nodes of state %v", len(m.Nodes), m.Root)
	}
	return m.Kind().String()
}

func describeWatching(m *wire.Reply) string {
	if m.Watching == (wire.Watching{}) && m.Recall == 0 {
		return ""
	}
	return fmt.Sprintf(" watched=%t table %x recalls %d, recalls lease #%d", m.Watched, m.Table, m.Recalls, m.Recall)
}

func describeVotes(v []wire.SlotVote) string {
	var b strings.Builder
	for _, sv := range v {
		fmt.Fprintf(&b, " +n%d=%v", sv.Seq, sv.Digest)
	}
	return b.String()
}

func braced[T any](list []T, format func(T) string) string {
	var parts []string
	for _, v := range list {
		parts = append(parts, format(v))
	}
	return "{" + strings.Join(parts, " ") + "}"
}

func describeRef(r wire.CheckpointRef) string { return fmt.Sprintf("n%d=%v", r.Seq, r.Root) }

func describeEntry(e wire.PreparedEntry) string {
	s := fmt.Sprintf("n%d@v%d=%v", e.Seq, e.View, e.Digest)
	if e.Void {
		s += "(void)"
	}
	return s
}

func describeBits(low wire.Seq, bits []byte) string {
	var parts []string
	for i := range 8 * len(bits) {
		if bits[i/8]&(1<<(i%8)) != 0 {
			parts = append(parts, fmt.Sprint(low+1+wire.Seq(i)))
		}
	}
	return "{" + strings.Join(parts, " ") + "}"
}

func clip(b []byte) string {
	if len(b) > 24 {
		return fmt.Sprintf("%s… (%d bytes)", b[:20], len(b))
	}
	return string(b)
}
