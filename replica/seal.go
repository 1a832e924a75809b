package replica

import (
	"slices"

	"bfsd/replica/epoch"
	"bfsd/replica/wire"
)

// sealer ends an epoch: it signs this replica's SEAL, and makes a link of a quorum's (epoch/README.md,
// "The seal"). It stores nothing: after a restart, the stored state leads to the same SEAL.
type sealer struct {
	signer   epoch.Signer
	sealed   func(*epoch.Link) // nil once it has been called
	quorum   int
	interval int64 // between repetitions

	heard []*wire.Seal // by replica: its latest, until it can be verified
	link  *epoch.Link  // with the valid seals so far; nil until this replica has sealed
	own   *wire.Seal
	sent  int64
}

func newSealer(c DriverConfig) sealer {
	return sealer{
		signer: c.Signer, sealed: c.Sealed, quorum: 2*c.Core.F + 1, interval: c.Core.StatusInterval,
		heard: make([]*wire.Seal, c.Core.N()),
	}
}

// Stored says that States has a newer checkpoint. The next Tick would notice that, too.
func (d *Driver) Stored() { d.sealer.look(d) }

func (s *sealer) hear(d *Driver, m *wire.Seal) {
	s.heard[m.Replica] = m
	s.look(d)
}

// look seals if that is due, repeats the SEAL, and counts those of the others.
func (s *sealer) look(d *Driver) {
	first := s.link == nil
	if first && !s.sign(d) {
		return
	}
	if now := d.machine.Now(); first || now-s.sent >= s.interval {
		s.sent = now
		d.broadcast(s.own)
	}
	if s.sealed != nil {
		s.count()
	}
}

// sign makes the SEAL, unless the replica could still lose the last state, or a client could still
// read from its cache on this replica's word.
func (s *sealer) sign(d *Driver) bool {
	if s.signer == nil || !d.core.Ended() {
		return false
	}
	end := d.core.Info().Stable
	if stored, _ := d.states.Newest(); stored.At != end {
		return false
	}
	if d.leases.inForce() {
		return false
	}
	s.link = &epoch.Link{Signed: *d.service.Ending(), Seq: end.Seq, Root: [32]byte(end.Root)}
	s.own = &wire.Seal{Replica: d.self, Seq: end.Seq, Root: end.Root, Signature: s.link.Seal(d.self, s.signer).Signature}
	s.heard[d.self] = s.own // verified like the others: the change may name another key
	d.log.Info("epoch sealed", "replica", d.self, "epoch", s.link.Change.Epoch-1, "checkpoint", end.Seq)
	return true
}

func (s *sealer) count() {
	for _, m := range s.heard {
		if m == nil {
			continue
		}
		seal := epoch.Seal{Replica: m.Replica, Signature: m.Signature}
		at, known := slices.BinarySearchFunc(s.link.Seals, seal, func(a, b epoch.Seal) int { return int(a.Replica) - int(b.Replica) })
		if !known && s.link.Fits(seal) {
			s.link.Seals = slices.Insert(s.link.Seals, at, seal)
		}
	}
	clear(s.heard)
	if sealed := s.sealed; len(s.link.Seals) >= s.quorum {
		s.sealed = nil
		sealed(s.link)
	}
}
