package replica

import (
	"testing"

	"bfsd/replica/auth"
	"bfsd/replica/auth/authtest"
	"bfsd/replica/transfer"
	"bfsd/replica/wire"
)

// coldToy is a service whose state is not in memory until it is fetched.
type coldToy struct {
	*Toy
	fetched bool
	whole   []bool // what Away got
}

func (*coldToy) CachePages(PageStore, uint64) {}
func (*coldToy) Stored(Snapshot)              {}
func (s *coldToy) Fetch(Snapshot, []byte)     { s.fetched = true }

func (s *coldToy) Away(_ []byte, whole bool) bool {
	s.whole = append(s.whole, whole)
	return !s.fetched
}

func (*coldToy) Summaries(_, _ Snapshot, _ func(key, summary []byte) error) error { return nil }

func (*coldToy) KeyAt(Snapshot, uint64) []byte { return nil }

func (*coldToy) Path(Snapshot, []byte) []wire.Digest { return nil }

func (*coldToy) Between(_ Snapshot, _, _ []byte, _ func(key, value []byte) error) error { return nil }

func (s *coldToy) RestoreSince(_ Snapshot, root wire.Digest, fetch transfer.Fetch, kept func(uint64), each func(key, value []byte) error) error {
	return s.Restore(root, fetch, kept, each)
}

func (s *coldToy) LoadStored(_, pairs Pairs) error { return s.Load(pairs) }

// slowLoader is a Machine that never ends reading pages.
type slowLoader struct {
	Machine
	loads int
}

func (m *slowLoader) LoadPages(_, _ func()) { m.loads++ }

// coldDriver is replica 1's driver, with two slots for each client.
func coldDriver(t *testing.T) (d *Driver, s *coldToy, m *slowLoader, c *authtest.Cluster) {
	c, s, m = authtest.New(t, 4, 100), &coldToy{Toy: NewToy()}, new(slowLoader)
	return &Driver{self: 1, service: withDefaults(s), machine: m, ahead: ahead{}, slots: 2}, s, m, c
}

func received(c *authtest.Cluster, from wire.Principal, m wire.Message) auth.Verified {
	return c.Verified(from, from, authtest.Replica(1), m)
}

// The core refuses slots beyond the limit, but only after the pages were read. So a client could have any number of reads under way, each
// with a goroutine and a snapshot.
func TestAClientHasOneReadOfPagesForEachSlot(t *testing.T) {
	d, _, m, c := coldDriver(t)
	for slot := range wire.Slot(50) {
		d.awaitPages(received(c, authtest.Client(100), c.Request(100, slot, 1, wire.FlagReadOnly, 0, []byte("?"))))
	}
	if m.loads > d.slots {
		t.Errorf("a client with %d slots has %d reads under way", d.slots, m.loads)
	}
}

// A faulty replica can put any requests into a PRE-PREPARE.
func TestForgedRequestsReadNoPages(t *testing.T) {
	d, _, m, c := coldDriver(t)
	var forged []*wire.Request
	var inline []bool
	for i := range 50 {
		forged, inline = append(forged, wire.NewRequest(wire.ClientID(1000+i), 0, 1, 0, 0, []byte("?"))), append(inline, true)
	}
	d.awaitPages(received(c, authtest.Replica(0), wire.NewPrePrepare(0, 1, 0, nil, forged, inline)))
	if m.loads > 0 {
		t.Errorf("%d requests that no client has made read pages", m.loads)
	}
}

// The result of an ordered read becomes part of the state, so all replicas need its pages, not only the one that sends it.
func TestAnOrderedReadNeedsWholePages(t *testing.T) {
	d, s, _, c := coldDriver(t)
	for number, flags := range []wire.Flags{0, wire.FlagReadOnly} {
		d.awaitPages(received(c, authtest.Client(100), c.Request(100, wire.Slot(number), 1, flags, 3, []byte("?"))))
	}
	if len(s.whole) != 2 || !s.whole[0] || s.whole[1] {
		t.Errorf("whole pages are needed by an ordered read, and by one that replica 3 answers: %v, want [true false]", s.whole)
	}
}
