package fsstate

import (
	"bytes"
	"crypto/sha256"
	"math/rand/v2"
	"testing"

	"bfsd/fsstate/internal/layout"
	"bfsd/internal/core/fsop"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
)

// plainKeys is a Judge by which a key has two bytes or more, and a signature is the hash of key and message.
type plainKeys struct{}

func (plainKeys) Valid(key []byte) bool { return len(key) > 1 }

func (plainKeys) Shared(a, b []byte) bool { return bytes.Equal(a, b) }

func (plainKeys) Signed(_ FrontEnd, key, message, signature []byte) bool {
	return bytes.Equal(plainSignature(key, message), signature)
}

func plainSignature(key, message []byte) []byte {
	sum := sha256.Sum256(append(bytes.Clone(key), message...))
	return sum[:]
}

// The cluster.toml of a cluster with a gateway and an operator, and another operator that a later one may add.
var (
	gateway    = Member{ID: 100, Name: "gateway", Key: []byte("k100")}
	operator   = Member{ID: 102, Name: "operator", Operator: true, Key: []byte("k102")}
	rescue     = Member{ID: 103, Name: "rescue", Operator: true, Key: []byte("k103")}
	configured = Configuration{MaxBytes: 1 << 20, MaxInodes: 100, Members: []Member{gateway, operator}}
)

func with(members ...Member) Configuration {
	c := configured
	c.Members = members
	return c
}

func withoutSettings(rules Rules) *FS {
	return New(Config{Rules: rules, MaxBytes: 1 << 20, MaxInodes: 100, Replicas: 4, Keys: plainKeys{}})
}

func withSettings(t *testing.T, c Configuration) *FS {
	t.Helper()
	fs := withoutSettings(fsop.RulesSettings)
	vote(t, fs, c, 0, 1, 3)
	if fs.Settings() == nil {
		t.Fatal("the votes of three of four replicas made no settings")
	}
	return fs
}

func vote(t *testing.T, fs *FS, c Configuration, replicas ...FrontEnd) (last *VoteSettingsResult) {
	t.Helper()
	for _, via := range replicas {
		if last = executed[*VoteSettingsResult](t, fs, via, &VoteSettings{Configuration: c}); last.Status != OK {
			t.Fatalf("the vote of replica %d: %+v", via, last)
		}
		wantSound(t, fs.Snapshot())
	}
	return last
}

func orderSettings(t *testing.T, fs *FS, key string, o *SettingsOrder) *SetSettingsResult {
	t.Helper()
	order := EncodeSettingsOrder(o)
	args := &SetSettings{Order: order, Signature: plainSignature([]byte(key), append([]byte(SettingsOrderDomain), order...))}
	return executed[*SetSettingsResult](t, fs, 100, args)
}

func orderKey(t *testing.T, fs *FS, signer, key string) *SetKeyResult {
	t.Helper()
	version, _ := fs.MemberKeys()
	order := EncodeKeyOrder(&KeyOrder{Replaces: version, Member: 100, Number: 1, Key: []byte(key)})
	return executed[*SetKeyResult](t, fs, 102, &SetKey{Order: order, Signature: plainSignature([]byte(signer), append([]byte(KeyOrderDomain), order...))})
}

func executed[R Result](t *testing.T, fs *FS, via FrontEnd, args Args) R {
	t.Helper()
	r, err := DecodeResult(args.Kind(), fs.ExecuteFrom(via, EncodeOp(&Op{Args: args}), 1))
	kit.Must(t, err)
	return r.(R)
}

func reloaded(t *testing.T, fs *FS) *FS {
	t.Helper()
	other := withoutSettings(fsop.RulesSettings)
	if err := other.Load(func(yield func(k, v []byte) bool) {
		_ = fs.Snapshot().Diff(nil, func(k, v []byte) error { yield(k, v); return nil })
	}); err != nil || other.Snapshot().Root() != fs.Snapshot().Root() {
		t.Fatalf("loading the state: %v", err)
	}
	return other
}

// Under the first rules the new kinds do not exist: the results and the state have the same bytes as in commit ee8dc4c.
func TestEarlierRulesKnowNoSettings(t *testing.T) {
	tier.Slow(t)
	fs := withoutSettings(RulesFirst)
	before := fs.Snapshot().Root()
	random := rand.New(rand.NewPCG(1, 2))
	for _, args := range []Args{
		&SetSettings{Order: []byte("order"), Signature: []byte("signature")}, &GetSettings{}, &VoteSettings{Configuration: configured},
		&SetSettings{Signature: make([]byte, fsop.SignatureMax+1)},
	} {
		op := EncodeOp(&Op{Machine: "10.0.0.1", XID: 7, Args: args})
		for i := range 2000 {
			b := bytes.Clone(op)
			if i > 0 {
				for range 1 + random.IntN(3) {
					b[3+random.IntN(len(b)-3)] = byte(random.Uint32())
				}
				b = b[:len(b)-random.IntN(2)*random.IntN(len(b)-3)]
			}
			unknown := bytes.Clone(b)
			unknown[2] = byte(fsop.KindEnd) + 50
			if got, want := fs.ExecuteFrom(100, b, 1), fs.ExecuteFrom(100, unknown, 1); !bytes.Equal(got, want) {
				t.Fatalf("%T: %x is answered with %x, an unknown kind with %x", args, b, got, want)
			}
			got, ok := fs.QueryFrom(100, b)
			if want, alike := fs.QueryFrom(100, unknown); ok != alike || !bytes.Equal(got, want) {
				t.Fatalf("%T as a query: %x is answered with %x, %v; an unknown kind with %x, %v", args, b, got, ok, want, alike)
			}
			if got, want := fs.RefuseOp(b, EACCES), fs.RefuseOp(unknown, EACCES); !bytes.Equal(got, want) {
				t.Fatalf("%T: %x is refused with %x, an unknown kind with %x", args, b, got, want)
			}
		}
	}
	if fs.Snapshot().Root() != before {
		t.Error("the state has changed")
	}
}

func TestOrdersChangeTheSettings(t *testing.T) {
	fs := withSettings(t, configured)
	root := Handle{Ino: layout.RootIno, Gen: layout.Generation(&fs.state.Seed, layout.RootIno)}
	if r := executed[*CreateResult](t, fs, 100, &Mkdir{Dir: root, Name: "d"}); r.Status != OK {
		t.Fatalf("%+v", r)
	}
	third := Member{ID: 103, Name: "third", Key: []byte("k103")}
	for _, tc := range []struct {
		name  string
		key   string
		order SettingsOrder
		want  Status
	}{
		{"signed by a gateway", "k100", SettingsOrder{Replaces: 1, MaxBytes: 1 << 21}, EPERM},
		{"of another version", "k102", SettingsOrder{Replaces: 2, MaxBytes: 1 << 21}, ENOTSYNC},
		{"larger", "k102", SettingsOrder{Replaces: 1, MaxBytes: 1 << 21, MaxInodes: 50}, OK},
		{"too few inodes", "k102", SettingsOrder{Replaces: 2, MaxInodes: 1, MaxBytes: 1 << 30}, ENOSPC},
		{"a new gateway", "k102", SettingsOrder{Replaces: 2, Add: []Member{third}}, OK},
		{"add another with its number", "k102", SettingsOrder{Replaces: 3, Add: []Member{{ID: 103, Name: "other", Key: []byte("k1")}}}, EEXIST},
		{"add another with its name", "k102", SettingsOrder{Replaces: 3, Add: []Member{{ID: 104, Name: "third", Key: []byte("k104")}}}, EEXIST},
		{"add another with its key", "k102", SettingsOrder{Replaces: 3, Add: []Member{{ID: 104, Name: "other", Key: []byte("k103")}}}, EEXIST},
		{"add one without a key", "k102", SettingsOrder{Replaces: 3, Add: []Member{{ID: 104, Name: "other"}}}, EINVAL},
		{"add one without a name", "k102", SettingsOrder{Replaces: 3, Add: []Member{{ID: 104, Key: []byte("k104")}}}, EINVAL},
		{"remove the last operator", "k102", SettingsOrder{Replaces: 3, Remove: []FrontEnd{102}}, EINVAL},
		{"remove a non-member", "k102", SettingsOrder{Replaces: 3, Remove: []FrontEnd{110}}, ENOENT},
		{"remove the new gateway", "k102", SettingsOrder{Replaces: 3, Remove: []FrontEnd{103}}, OK},
		{"add it again", "k102", SettingsOrder{Replaces: 4, Add: []Member{third}}, EEXIST},
	} {
		before := fs.Settings().Version
		r := orderSettings(t, fs, tc.key, &tc.order)
		if r.Status != tc.want || r.Version != fs.Settings().Version || (r.Version == before+1) != (tc.want == OK) {
			t.Errorf("%s: %+v, want status %d", tc.name, r, tc.want)
		}
	}
	if maxBytes, maxInodes := fs.Snapshot().Limits(); maxBytes != 1<<21 || maxInodes != 50 {
		t.Errorf("the limits are %d bytes, %d inodes", maxBytes, maxInodes)
	}
	if got := executed[*GetSettingsResult](t, fs, 100, &GetSettings{}); got.Settings.Version != 4 || len(got.Settings.Members) != 2 || got.MaxBytes != 1<<21 {
		t.Errorf("%+v", got)
	}
	wantSound(t, fs.Snapshot())
	if same := reloaded(t, fs); same.Settings().Version != 4 {
		t.Errorf("loaded: %+v", same.Settings())
	}
}

// A client that is not a member is refused.
func TestOnlyMembersAreServed(t *testing.T) {
	fs := withSettings(t, configured)
	op := EncodeOp(&Op{Args: &GetAttr{Object: Handle{Ino: layout.RootIno, Gen: layout.Generation(&fs.state.Seed, layout.RootIno)}}})
	status := func(b []byte) Status {
		r, err := DecodeResult(KindGetAttr, b)
		if err != nil {
			t.Fatal(err)
		}
		return r.Code()
	}
	check := func(want map[FrontEnd]Status) {
		t.Helper()
		for via, want := range want {
			queried, _ := fs.QueryFrom(via, op)
			if got := status(fs.ExecuteFrom(via, op, 1)); got != want || status(queried) != want {
				t.Errorf("front end %d gets status %d, queried %d, want %d", via, got, status(queried), want)
			}
		}
	}
	check(map[FrontEnd]Status{0: OK, 3: OK, 100: OK, 101: EACCES, 102: OK, 103: EACCES, LocalFrontEnd: OK})
	if r := orderSettings(t, fs, "k102", &SettingsOrder{Replaces: 1, Remove: []FrontEnd{100}}); r.Status != OK {
		t.Fatalf("%+v", r)
	}
	check(map[FrontEnd]Status{0: OK, 100: EACCES, 102: OK})
}

// A state gets its settings from a quorum of replicas. No order is valid before, because half of the files may name another
// operator.
func TestAQuorumOfReplicasMakesTheSettings(t *testing.T) {
	fs := withoutSettings(RulesFirst)
	fs.Raise(fsop.RulesSettings)
	if r := orderSettings(t, fs, "k102", &SettingsOrder{MaxBytes: 1 << 30}); r.Status != EAGAIN {
		t.Errorf("an order before: %+v", r)
	}
	for via, want := range map[FrontEnd]Status{100: EPERM, 4: EPERM} {
		if r := executed[*VoteSettingsResult](t, fs, via, &VoteSettings{Configuration: configured}); r.Status != want {
			t.Errorf("front end %d votes: %+v", via, r)
		}
	}
	if r := executed[*VoteSettingsResult](t, fs, 0, &VoteSettings{Configuration: with(Member{ID: 100})}); r.Status != EINVAL {
		t.Errorf("a vote for a client without a name: %+v", r)
	}
	vote(t, fs, configured, 0, 0, 2, 0)
	vote(t, fs, with(gateway, rescue), 1, 3)
	if fs.Settings() != nil {
		t.Fatal("the votes of two of four replicas made settings")
	}
	if r := vote(t, fs, with(operator, gateway), 3); !r.Taken || r.Version != 1 { // the order of members does not matter
		t.Errorf("the third equal vote: %+v", r)
	}
	if r := orderKey(t, fs, "k102", "new key"); r.Status != OK {
		t.Fatalf("%+v", r)
	}
	renewed := gateway
	renewed.Key, renewed.Number = []byte("new key"), 1
	for _, c := range []Configuration{configured, with(renewed, operator)} {
		if r := vote(t, fs, c, 0, 1, 2, 3); !r.Taken || r.Version != 1 {
			t.Errorf("a file with the gateway's old or new key changed the settings: %+v", r)
		}
	}
}

// An edited cluster.toml changes only what was edited, once a quorum of replicas has it.
func TestAnEditedFileDoesNotUndoOrders(t *testing.T) {
	fs := withSettings(t, with(gateway, operator, Member{ID: 104, Name: "thief", Operator: true, Key: []byte("k104")}))
	order := &SettingsOrder{Replaces: 1, MaxInodes: 70, Remove: []FrontEnd{104}, Add: []Member{{ID: 105, Name: "added", Key: []byte("k105")}}}
	if r := orderSettings(t, fs, "k102", order); r.Status != OK {
		t.Fatalf("%+v", r)
	}
	edited := with(gateway, rescue, Member{ID: 104, Name: "thief", Operator: true, Key: []byte("k104")})
	edited.MaxBytes = 1 << 30
	vote(t, fs, edited, 0, 1)
	if fs.Settings().Member(102) == nil {
		t.Error("two of four files were enough")
	}
	if r := orderKey(t, fs, "k102", "new key"); r.Status != OK { // between the votes
		t.Fatalf("%+v", r)
	}
	vote(t, fs, edited, 2)
	s := fs.Settings()
	if s.Member(102) != nil || s.Member(103) == nil || !s.Member(103).Operator {
		t.Errorf("the files name another operator, but the state has %+v", s.Members)
	}
	if s.Member(104) != nil || s.Member(105) == nil {
		t.Errorf("orders were undone: the members are %+v", s.Members)
	}
	if k, ok := fs.MemberKey(100); !ok || string(k.Key) != "new key" {
		t.Errorf("the gateway has the key %q", k.Key)
	}
	if maxBytes, maxInodes := fs.Snapshot().Limits(); maxBytes != 1<<30 || maxInodes != 70 {
		t.Errorf("the limits are %d bytes and %d inodes", maxBytes, maxInodes)
	}
	if r := orderSettings(t, fs, "k102", &SettingsOrder{Replaces: s.Version, MaxInodes: 80}); r.Status != EPERM {
		t.Errorf("an order of the removed operator: %+v", r)
	}
	if r := orderSettings(t, fs, "k103", &SettingsOrder{Replaces: s.Version, MaxInodes: 80}); r.Status != OK {
		t.Errorf("an order of the new operator: %+v", r)
	}
	small := edited
	small.MaxInodes = 0
	small.MaxBytes = 1
	vote(t, fs, small, 0, 1, 2, 3)
	if _, maxInodes := fs.Snapshot().Limits(); maxInodes != 80 {
		t.Errorf("a file without max_inodes sets the limit to %d", maxInodes)
	}
}
