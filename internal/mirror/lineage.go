package mirror

import (
	"errors"

	"bfsd/fsstate"
	"bfsd/internal/tree"
	"bfsd/replica/wire"
)

// A cluster whose disks were all set back passes the mirror's sequence number again, without the
// files that it has lost. So each run leaves a mark: the number of its last request in the reply
// table, where numbers never fall. Runs use two slots in turn, and a state that lacks the last run's
// mark does not descend from the mirror's. Slot 0 is left to bfsd export.

// ErrWentBack says that the cluster has lost changes that the mirror has.
var ErrWentBack = errors.New("the cluster went back to an earlier state, as after its disks were restored, " +
	"so this mirror stays as it is; keep it, and make a new one in another directory")

type mark struct {
	Client wire.ClientID `json:"client"`
	Slot   wire.Slot     `json:"slot"`
	Number uint64        `json:"number"`
}

// ProbeSlot returns the slot in which transfer.Copy is to order its requests.
func (m *Mirror) ProbeSlot(self wire.ClientID) wire.Slot {
	m.next = mark{Client: self, Slot: 1 + m.head.Mark.Slot%2}
	return m.next.Slot
}

// descends reports whether the draft has the last run's mark, and reads that of this run.
func (m *Mirror) descends() (bool, error) {
	var found uint64
	left, err := m.replies(func(c wire.ClientID, slot wire.Slot, number uint64, _ []byte) bool {
		if c == m.head.Mark.Client && slot == m.head.Mark.Slot {
			found = number
		}
		if c == m.next.Client && slot == m.next.Slot {
			m.next.Number = number
		}
		return true
	})
	if err == nil && left != m.head.Draft {
		err = m.damaged(left)
	}
	return found >= m.head.Mark.Number, err
}

// Replies implements transfer.Target. A reply that cannot be read only makes the copy seem old.
func (m *Mirror) Replies(yield func(c wire.ClientID, slot wire.Slot, number uint64, result []byte) bool) {
	_, _ = m.replies(yield)
}

// replies also returns the draft without the damage that it has met.
func (m *Mirror) replies(yield func(wire.ClientID, wire.Slot, uint64, []byte) bool) (left tree.Ref, err error) {
	fsstate.StoredSessions(func(from, to []byte, put func(key, value []byte)) {
		left, err = m.trees.Walk(m.head.Draft, tree.Visitor{
			Node: func(_ tree.Ref, first, last tree.Key) tree.Visit {
				return verifyIf(first.Compare(tree.ParseKey(to)) <= 0 && last.Compare(tree.ParseKey(from)) >= 0)
			},
			Pair: func(k tree.Key, value []byte, _ int64) error {
				put(k.Append(nil), value)
				return nil
			},
		})
	}, func(c, slot uint32, number uint64, result []byte) bool {
		return yield(wire.ClientID(c), wire.Slot(slot), number, result)
	})
	return left, err
}
