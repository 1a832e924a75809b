package store

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"github.com/cockroachdb/pebble/v2"

	"bfsd/replica/wire"
)

// Kind names the part of a store that is damaged, for metrics.
type Kind string

// Kinds of damage.
const (
	KindLog        Kind = "log"             // synced records are missing
	KindCheckpoint Kind = "checkpoint"      // the state does not match its certificate, or is an older one
	KindMark       Kind = "high-water mark" // the file is missing or damaged
	KindDatabase   Kind = "database"        // a file is missing or unreadable
)

// Condition says whether a store holds everything that its replica ever promised. The zero value means yes.
type Condition struct {
	// Nonce is a random number, new for each run of the replica, or for each store if New is set. 0: no doubt.
	Nonce uint64
	// New: the store was created empty, and nobody has confirmed since that the replica had none before (Settle).
	New bool
	// Lost describes a known loss, and Kind the damaged part.
	Lost string
	Kind Kind
	// View is the highest view that the replica sent anything in or asked for; valid if ViewKnown.
	View      wire.View
	ViewKnown bool
}

// Doubtful reports whether the replica may have made promises that the store does not hold.
func (c Condition) Doubtful() bool { return c.Nonce != 0 }

// DamageError reports a store that cannot be used or trusted, because the disk lost or changed data.
type DamageError struct {
	Kind      Kind
	What      string // description, with the file if known
	View      wire.View
	ViewKnown bool // as in Condition; from an undamaged high-water mark
	Unread    bool // only reading failed: the content may be whole, and readable later
}

func (d *DamageError) Error() string {
	if d.Unread {
		return "unreadable at the moment: " + d.What
	}
	return "damaged: " + d.What
}

// IsUnread reports whether an error says that a store cannot be read at the moment.
func IsUnread(err error) bool {
	var damage *DamageError
	return errors.As(err, &damage) && damage.Unread
}

// Condition returns the store's condition at Open, or after EnterEpoch.
func (s *Store) Condition() Condition { return s.condition }

// Identity returns the store's Options.Owner, and the random name that it got when it was made.
func (s *Store) Identity() (owner, id []byte) { return s.kept[prefixOwner], s.kept[prefixIdentity] }

// Settle clears the doubt: the checkpoint covers everything that the replica may have promised before.
func (s *Store) Settle() error {
	// Update the mark first. After a crash in between, the doubt is still in the database, and the replica only doubts
	// once more.
	err := s.high.update(true, func(m *mark) { m.doubt = false })
	if err == nil {
		err = s.change(func(b *pebble.Batch) error { return b.Delete([]byte{prefixDoubt}, nil) })
	}
	if err != nil {
		return fmt.Errorf("clearing the doubt: %w", err)
	}
	return nil
}

// Encoding of a doubt: one of these bytes, the nonce (8 bytes), the length of Kind (1 byte), Kind, Lost.
const (
	doubtNew       = 1
	doubtLost      = 2 // the view is known
	doubtLostViews = 3 // not even the view is known
)

func (c Condition) encode() []byte {
	kind := byte(doubtLostViews)
	switch {
	case c.New:
		kind = doubtNew
	case c.ViewKnown:
		kind = doubtLost
	}
	b := append(binary.BigEndian.AppendUint64([]byte{kind}, c.Nonce), byte(len(c.Kind)))
	return append(append(b, c.Kind...), c.Lost...)
}

// decodeCondition is the inverse of encode, without the view, which is in the high-water mark.
func decodeCondition(b []byte) (Condition, error) {
	if len(b) < 10 || b[0] < doubtNew || b[0] > doubtLostViews || len(b) < 10+int(b[9]) {
		return Condition{}, fmt.Errorf("reading the doubt: unknown kind or wrong length (%d bytes)", len(b))
	}
	c := Condition{New: b[0] == doubtNew, ViewKnown: b[0] == doubtLost, Nonce: binary.BigEndian.Uint64(b[1:])}
	c.Kind, c.Lost = Kind(b[10:10+int(b[9])]), string(b[10+int(b[9]):])
	if c.Nonce == 0 {
		return Condition{}, errors.New("reading the doubt: its nonce is 0")
	}
	return c, nil
}

// adopt gives a database its owner, identity and high-water mark. The database is new, or comes from a build without
// marks.
func (s *Store) adopt(o Options, found *findings, stable wire.Seq, checkpointed bool) error {
	if o.ReadOnly {
		return nil
	}
	s.epoch = o.Epoch
	m := mark{end: s.next, stable: stable, epoch: s.epoch}
	_, _ = rand.Read(m.store[:]) // never fails (crypto/rand)
	s.kept[prefixOwner], s.kept[prefixIdentity] = o.Owner, m.store[:]
	lost := o.Lost
	if lost == nil && found.markOK && !found.mark.empty() {
		lost = &DamageError{Kind: KindDatabase, What: "the database has forgotten everything", View: found.mark.view, ViewKnown: found.viewKnown()}
	}
	var c Condition
	switch {
	case lost != nil:
		c = Condition{Lost: lost.What, Kind: lost.Kind, Nonce: NewNonce(), View: lost.View, ViewKnown: lost.ViewKnown}
	case s.next == 0 && !checkpointed:
		c = Condition{New: true, Nonce: NewNonce()}
	}
	m.view, m.doubt = c.View, c.Doubtful()
	var err error
	if s.high, err = createMark(s.fs, s.dir, m, s.faults.write); err != nil {
		return err
	}
	err = s.note(c, [2][]byte{{prefixFormat}, {format}}, [2][]byte{{prefixIdentity}, m.store[:]}, [2][]byte{{prefixOwner}, o.Owner}, epochPair(s.epoch))
	if err == nil && o.Durability == OS { // the log is not synced, and tables without an identity would count as damage
		if err = s.flush(); err != nil {
			return fmt.Errorf("storing the store's identity: %w", err)
		}
	}
	return err
}

// verify compares the database with its high-water mark.
func (s *Store) verify(o Options, found *findings, stable wire.Seq) error {
	id := s.kept[prefixIdentity]
	ours := found.markOK && bytes.Equal(found.mark.store[:], id)
	m, whole, viewKnown := found.mark, found.whole, found.viewKnown()
	if !ours {
		m, whole, viewKnown = mark{epoch: s.epoch}, false, false
		copy(m.store[:], id)
	}
	if doubt := s.kept[prefixDoubt]; doubt != nil {
		c, err := decodeCondition(doubt)
		if err != nil {
			return found.refused(err)
		}
		c.View, c.ViewKnown = m.view, c.ViewKnown && whole
		viewKnown = viewKnown || c.ViewKnown // a mark in doubt whose reason is known
		if !c.New {
			c.Nonce = NewNonce() // one per run
		}
		s.condition = c
	}
	gap, err := s.readTally()
	if err != nil {
		return err
	}
	torn := ""
	if o.ReadOnly && o.Salvage != nil {
		s.blocks.salvage.tell = o.Salvage
	} else if torn, err = s.takeLogsBlocks(stable); err != nil {
		return err
	}
	lost, kind := "", KindMark
	switch {
	case !found.marked:
		lost = "the file " + markName + " is gone"
	case !found.markOK:
		lost = "the file " + markName + " cannot be read"
	case !ours:
		lost = "the file " + markName + " belongs to another store"
	case s.epoch < m.epoch:
		lost, kind = fmt.Sprintf("the log is that of epoch %d, but epoch %d had begun", s.epoch, m.epoch), KindLog
	case s.next < m.end:
		lost, kind = fmt.Sprintf("the log ends before record %d, but records before %d were synced", s.next, m.end), KindLog
	case stable < m.stable:
		lost, kind = fmt.Sprintf("the last checkpoint is %d, but %d was synced", stable, m.stable), KindCheckpoint
	case found.torn:
		lost, kind = "a log file was torn, as by a power cut", KindLog
	case gap:
		lost, kind = "the log has a gap: one of its files is gone, or has lost its end", KindLog
	case torn != "":
		lost, kind = torn, KindLog
	case m.doubt && !s.condition.Doubtful():
		lost, kind = "it was in doubt, and has forgotten why", KindLog
	}
	if o.ReadOnly {
		if lost != "" {
			return found.refused(errors.New(lost))
		}
		return nil
	}
	s.epoch = m.epoch // see epoch.go
	if lost == "" {
		s.high, err = openMark(s.fs, s.dir, m, s.faults.write)
		return err
	}
	m.end, m.stable, m.doubt = s.next, stable, true
	if s.high, err = createMark(s.fs, s.dir, m, s.faults.write); err != nil {
		return err
	}
	return s.note(Condition{Lost: lost, Kind: kind, Nonce: NewNonce(), View: m.view, ViewKnown: viewKnown}, epochPair(s.epoch))
}

// note stores a doubt, if there is one, together with the given keys and values. After a loss it deletes the log,
// because the remaining records must not pass for a complete one.
func (s *Store) note(c Condition, pairs ...[2][]byte) error {
	err := s.change(func(b *pebble.Batch) error {
		var errs []error
		for _, p := range pairs {
			if p[1] != nil {
				errs = append(errs, b.Set(p[0], p[1], nil))
			}
		}
		if c.Doubtful() {
			errs = append(errs, b.Set([]byte{prefixDoubt}, c.encode(), nil))
		}
		if c.Lost != "" {
			errs = append(errs, b.DeleteRange([]byte{prefixRecord}, []byte{prefixRecord + 1}, nil), s.forgetGaps(b))
		}
		return errors.Join(errs...)
	})
	if err != nil {
		return fmt.Errorf("noting the store's condition: %w", err)
	}
	s.condition = c
	if c.Lost != "" {
		s.blocks.markRuns(false, s.blocks.takeLogged(math.MaxUint64)...)
	}
	return nil
}

// NewNonce returns a random Condition.Nonce, also for replicas without a store. It is never 0.
func NewNonce() uint64 {
	var b [8]byte
	for {
		_, _ = rand.Read(b[:]) // never fails (crypto/rand)
		if n := binary.BigEndian.Uint64(b[:]); n != 0 {
			return n
		}
	}
}
