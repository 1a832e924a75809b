package epoch

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"testing"

	"bfsd/replica/auth"
	"bfsd/replica/config"
	"bfsd/replica/wire"
)

// group is a cluster with all its private keys.
type group struct {
	testing.TB
	first    *config.Cluster
	chain    *Chain
	ledger   *Ledger
	operator Operator // the only one in the state
	private  map[auth.PublicKey]*auth.PrivateKey
}

func newGroup(t testing.TB) *group {
	g := &group{TB: t, ledger: new(Ledger), private: map[auth.PublicKey]*auth.PrivateKey{}}
	g.operator = Operator{100, g.newKey()}
	g.first = &config.Cluster{
		Version: config.Version, ID: auth.NewClusterID(), Seed: config.Seed{1}, Durability: config.Disk,
		Limits: config.DefaultLimits(), Tunables: config.DefaultTunables(), Clients: g.clients(),
	}
	for id := range wire.ReplicaID(4) {
		r := g.newcomer()
		g.first.Replicas = append(g.first.Replicas, r.Config(id))
	}
	g.chain = Begin(g.first)
	return g
}

func (g *group) must(err error) {
	g.Helper()
	if err != nil {
		g.Fatal(err)
	}
}

func (g *group) newKey() auth.PublicKey {
	k := auth.GenerateKey()
	g.private[k.Public()] = k
	return k.Public()
}

func (g *group) newcomer() Replica {
	return Replica{Peer: fmt.Sprintf("host%d:7000", len(g.private)), Key: g.newKey(), New: true}
}

func (g *group) clients() []config.Client {
	return []config.Client{{ID: g.operator.ID, Name: "operator", Operator: true, Key: g.operator.Key}}
}

func (g *group) signer(o Operator) Signer {
	p := wire.Principal{Role: wire.RoleClient, ID: uint32(o.ID)}
	k, err := auth.NewKeyring(auth.Identity{Cluster: g.first.ID, Principal: p, Key: g.private[o.Key]}, []auth.Member{{Principal: p, Key: o.Key}}, 0)
	g.must(err)
	return k
}

// apply takes command and ledger through their encodings, as a service does.
func (g *group) apply(from wire.ClientID, c Command) error {
	decoded, err := DecodeCommand(c.Encode())
	g.must(err)
	before := g.ledger.Encode()
	next, err := g.ledger.Apply(Context{g.first.ID, g.chain.Epoch(), g.chain.Cluster().N(), g.clients()}, from, decoded)
	if !bytes.Equal(before, g.ledger.Encode()) {
		g.Fatal("Apply has changed the ledger to which a rollback would return")
	}
	if err == nil {
		g.ledger, err = DecodeLedger(next.Encode())
	}
	return err
}

func (g *group) propose(edit func(*Change)) error {
	plan := g.ledger.Draft(g.chain.Cluster(), g.operator, g.clients())
	edit(plan)
	return g.apply(g.operator.ID, Command{Propose: g.ledger.Propose(plan, g.operator, g.signer(g.operator))})
}

func (g *group) offer(replica int, key auth.PublicKey) error {
	from := wire.ClientID(replica)
	if r := g.ledger.Plan.Replicas[replica]; r.New {
		from = Joiner(r.Key).ID
	}
	return g.apply(from, Command{Offer: &Offer{g.ledger.Version, key}})
}

// seal returns the link that the first quorum of a cluster makes of a change.
func (g *group) seal(c *config.Cluster, s *Signed) *Link {
	l := &Link{Signed: *s, Seq: wire.Seq(128 * s.Change.Epoch), Root: config.Root{7}}
	g.sign(c, l)
	return l
}

func (g *group) sign(c *config.Cluster, l *Link) {
	for _, r := range c.Replicas[:c.Quorum()] {
		k, err := c.Keyring(auth.Identity{Cluster: c.ID, Principal: wire.Principal{Role: wire.RoleReplica, ID: uint32(r.ID)}, Key: g.private[r.Key]})
		g.must(err)
		l.Seals = append(l.Seals, l.Seal(r.ID, k))
	}
}

func (g *group) change(edit func(*Change)) *Link {
	g.must(g.propose(edit))
	g.must(g.chain.Agrees(g.ledger.Plan))
	for i := range g.ledger.Offers {
		g.must(g.offer(i, g.newKey()))
	}
	o, err := g.ledger.Next()
	g.must(err)
	g.must(g.apply(g.operator.ID, Command{Change: o.Sign(g.signer(g.operator))}))
	l, err := DecodeLink(g.seal(g.chain.Cluster(), g.ledger.Ending(g.chain.Epoch())).Encode())
	g.must(err)
	g.chain, err = g.chain.Extend(l)
	g.must(err)
	return l
}

func (g *group) grow(o *Change) {
	o.Replicas = append(o.Replicas, g.newcomer(), g.newcomer(), g.newcomer())
}
func shrink(o *Change) { o.Replicas = o.Replicas[:len(o.Replicas)-3] }
func rotate(*Change)   {}

func TestAChainLeadsBothWays(t *testing.T) {
	g := newGroup(t)
	g.change(g.grow)
	next := Operator{100, g.newKey()}
	g.must(g.apply(100, Command{Endorse: Endorse(g.operator, next, g.signer(g.operator))}))
	g.operator = next
	g.change(shrink)
	g.change(g.grow)
	if now := g.chain.Cluster(); now.N() != 7 || now.Replicas[6].KeyNumber != 2 || now.Replicas[0].KeyNumber != 0 {
		t.Fatalf("the replicas are %+v", now.Replicas)
	}
	text, err := g.chain.Cluster().Encode()
	g.must(err)
	file, err := config.Parse(text)
	g.must(err)
	late := Begin(file)
	for _, l := range slices.Backward(g.chain.Links()) {
		if _, err := late.Extend(newGroup(t).change(rotate)); err == nil {
			t.Fatal("a link of another cluster passes for an earlier one")
		}
		late, err = late.Extend(l)
		g.must(err)
	}
	if late.Missing() != 0 || late.Epoch() != 3 {
		t.Errorf("epoch %d, and %d links are missing", late.Epoch(), late.Missing())
	}
	if text, _ := g.first.Encode(); bytes.Contains(text, []byte("[epoch]")) {
		t.Errorf("earlier releases would refuse the first file:\n%s", text)
	}
}

func TestOldKeysCannotMoveTheEndOfTheirEpoch(t *testing.T) {
	g := newGroup(t)
	moved := *g.change(rotate)
	moved.Seq, moved.Seals = 2*moved.Seq, nil
	g.sign(g.first, &moved)
	g.must(moved.Check())
	if _, err := Begin(g.chain.Cluster()).Extend(&moved); err == nil {
		t.Error("accepted")
	}
}

func TestForgedLinksAreRefused(t *testing.T) {
	g := newGroup(t)
	good := g.change(rotate)
	for name, forge := range map[string]func(l *Link){
		"too few seals":   func(l *Link) { l.Seals = l.Seals[:2] },
		"a seal twice":    func(l *Link) { l.Seals[2] = l.Seals[1] },
		"no such replica": func(l *Link) { l.Seals[2].Replica = 9 },
		"another root":    func(l *Link) { l.Root[0]++ },
		"another number":  func(l *Link) { l.Seq *= 2 },
		"the replicas' keys alone": func(l *Link) {
			l.Change.Replicas[0].Key = g.newKey()
			*l = *g.seal(g.first, &l.Signed)
		},
		"an operator of the thief": func(l *Link) {
			thief := Operator{100, g.newKey()}
			l.Change.By, l.Change.Endorsements = thief, []Endorsement{*Endorse(g.operator, thief, g.signer(thief))}
			*l = *g.seal(g.first, l.Change.Sign(g.signer(thief)))
		},
		"the operator and one replica": func(l *Link) {
			c := *g.first
			c.Replicas = slices.Clone(c.Replicas)
			for i := 1; i < c.N(); i++ {
				l.Change.From[i] = g.newKey()
				c.Replicas[i].Key = l.Change.From[i]
			}
			*l = *g.seal(&c, l.Change.Sign(g.signer(g.operator)))
		},
		"seals of another epoch": func(l *Link) {
			c := *g.first
			c.Epoch.Number++
			*l = *g.seal(&c, &l.Signed)
		},
	} {
		l, err := DecodeLink(good.Encode())
		g.must(err)
		forge(l)
		if _, err := Begin(g.first).Extend(l); err == nil {
			t.Errorf("%s: accepted", name)
		}
	}
}

func TestTheLedgerTakesOneSafeChange(t *testing.T) {
	g := newGroup(t)
	refused := func(err, want error) {
		t.Helper()
		if !errors.Is(err, want) {
			t.Fatalf("got %v, want %v", err, want)
		}
	}
	if g.propose(func(o *Change) { o.Replicas[0], o.Replicas[1] = g.newcomer(), g.newcomer() }) == nil {
		t.Fatal("two of four leave at once")
	}
	stranger := Operator{100, g.newKey()}
	refused(g.apply(100, Command{Propose: g.ledger.Propose(nil, stranger, g.signer(stranger))}), ErrForbidden)
	cancel := g.ledger.Propose(nil, g.operator, g.signer(g.operator))
	g.must(g.propose(func(o *Change) { o.Replicas[3] = g.newcomer() }))
	refused(g.apply(100, Command{Propose: cancel}), ErrOutdated)
	refused(g.apply(3, Command{Offer: &Offer{g.ledger.Version, g.newKey()}}), ErrForbidden) // the machine that leaves
	refused(g.offer(0, g.first.Replicas[1].Key), ErrKeyTaken)
	for i := range 3 {
		g.must(g.offer(i, g.newKey()))
	}
	refused(g.offer(0, g.newKey()), ErrOutdated)
	early := Command{Change: g.ledger.Plan.Sign(g.signer(g.operator))}
	refused(g.apply(100, early), ErrNotReady)
	g.must(g.offer(3, g.newKey()))
	refused(g.apply(100, early), ErrOutdated)
	o, err := g.ledger.Next()
	g.must(err)
	refused(g.apply(100, Command{Change: o.Sign(g.signer(stranger))}), ErrForbidden)
	g.must(g.apply(100, Command{Change: o.Sign(g.signer(g.operator))}))
	refused(g.propose(rotate), ErrOutdated)
	if len(g.ledger.Joiners(0)) != 1 || g.ledger.Joiners(1) != nil || g.ledger.Ending(1) != nil {
		t.Error("the change must hold until its epoch begins, and no longer")
	}
}

func FuzzDecode(f *testing.F) {
	g := newGroup(f)
	good := g.change(g.grow)
	f.Add(good.Encode())
	f.Add(g.ledger.Encode())
	f.Add((&Command{Change: &good.Signed}).Encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		if l, err := DecodeLink(b); err == nil {
			if c, err := Begin(g.first).Extend(l); err == nil && c.Cluster().Epoch != good.Begins() {
				t.Errorf("accepted: %s", b)
			}
		}
		if l, err := DecodeLedger(b); err == nil {
			_, _ = l.Next() // must not panic
		}
		if c, err := DecodeCommand(b); err == nil {
			if _, err := g.ledger.Apply(Context{g.first.ID, 1, 7, g.clients()}, 0, c); err == nil {
				t.Errorf("executed: %s", b)
			}
		}
	})
}
