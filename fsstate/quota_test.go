package fsstate

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"bfsd/fsstate/internal/inodes"
	"bfsd/internal/core/fsop"
	"bfsd/internal/test/tier"
)

// setQuota has an operator change quotas.
func setQuota(t *testing.T, fs *FS, off bool, users ...UserQuota) Status {
	t.Helper()
	order := EncodeQuotaOrder(&QuotaOrder{Replaces: getQuota(t, fs).Version, Off: off, Users: users})
	return executed[*SetQuotaResult](t, fs, operator.ID, &SetQuota{Order: order, Signature: plainSignature(operator.Key, append([]byte(QuotaOrderDomain), order...))}).Status
}

// withQuotas returns a file system whose root directory everybody may write to, and that root.
func withQuotas(t *testing.T) (*FS, Handle) {
	t.Helper()
	fs := New(Config{Rules: fsop.RulesQuotas, Replicas: 4, Keys: plainKeys{}, Mode: 0o777})
	c := configured
	c.MaxBytes, c.MaxInodes = 1<<30, 1<<20
	vote(t, fs, c, 0, 1, 3)
	return fs, fs.Apply(&Op{Args: &Resolve{Path: "/"}}, 1).(*LookupResult).Object
}

func getQuota(t *testing.T, fs *FS) *GetQuotaResult {
	t.Helper()
	return executed[*GetQuotaResult](t, fs, operator.ID, &GetQuota{})
}

// Users of one file system work side by side, and an operator changes their quotas. Nobody but the superuser exceeds one, and the counts
// are always those of the files. From RulesReplace on, a truncated file may bring the use back to what it was.
func TestNobodyExceedsAQuota(t *testing.T) {
	tier.Slow(t)
	for seed := range tier.Pick[uint64](4, 20) {
		r := rand.New(rand.NewPCG(seed, 1))
		fs, root := withQuotas(t)
		if seed%4 == 3 {
			fs.Raise(RulesNewest)
		}
		limits := map[uint32]UserQuota{}
		outcomes := map[string]int{}
		truncatedAt := map[uint32]uint64{} // each user's highest use before a truncation
		for step := range 1500 {
			uid := r.Uint32N(4)
			cred := Cred{UID: uid, GID: 7}
			name := func() string { return fmt.Sprint(r.IntN(40)) }
			find := func() Handle {
				return fs.Apply(&Op{Args: &Lookup{Dir: root, Name: name()}}, 1).(*LookupResult).Object
			}
			before := fs.Snapshot()
			var a Args
			switch r.IntN(12) {
			case 0, 1, 2:
				a = &Create{Dir: root, Name: name(), Set: SetAttrs{Mode: ptr(uint32(0o666))}}
			case 3:
				a = &Symlink{Dir: root, Name: name(), Target: "a target"}
			case 4:
				a = &Mkdir{Dir: root, Name: name()}
			case 5:
				a = &Remove{Dir: root, Name: name()}
			case 6:
				a = &Rename{FromDir: root, FromName: name(), ToDir: root, ToName: name()}
			case 7:
				a = &SetAttr{Object: find(), Set: SetAttrs{Size: ptr(r.Uint64N(4 * PageSize))}}
			case 8:
				a = &SetAttr{Object: find(), Set: SetAttrs{UID: ptr(r.Uint32N(4))}}
			default:
				a = &Write{Object: find(), Offset: r.Uint64N(8 * PageSize), Data: bytes.Repeat([]byte("x"), 1+r.IntN(3*PageSize))}
			}
			if c := (randChooser{r, t}); fs.Rules() >= fsop.RulesACL && r.IntN(6) == 0 {
				l := randomACL(c)
				a = pick(c, "", &SetAttr{Object: find(), Set: SetAttrs{ACL: l}}, &SetAttr{Object: root, Set: SetAttrs{DefaultACL: l}})
			}
			s := fs.Apply(&Op{Cred: cred, Args: a}, Time(step)).Code()
			outcomes[fmt.Sprintf("%T %d", a, s)]++
			if s == EDQUOT && (fs.Snapshot().Size() != before.Size() || ownedIn(fs.Snapshot(), uid) != ownedIn(before, uid)) {
				t.Errorf("seed %d: a refused %T has changed something", seed, a)
			}
			if r.IntN(50) == 0 {
				fs.Rollback(before)
			}
			now := getQuota(t, fs)
			for _, u := range now.Users {
				most := limits[u.UserQuota.UID]
				was := ownedIn(before, u.UserQuota.UID)
				if set, ok := a.(*SetAttr); ok && set.Set.Size != nil && u.Bytes < was.Bytes && fs.Rules() >= fsop.RulesReplace {
					truncatedAt[u.UserQuota.UID] = max(truncatedAt[u.UserQuota.UID], was.Bytes)
				}
				mostBytes := max(most.MaxBytes, was.Bytes, truncatedAt[u.UserQuota.UID])
				if uid != 0 && now.Counted == now.Last && s == OK &&
					((most.MaxFiles > 0 && u.Files > max(most.MaxFiles, was.Files)) || (most.MaxBytes > 0 && u.Bytes > mostBytes)) {
					t.Fatalf("seed %d, step %d: %T by user %d: %+v, before %+v", seed, step, a, uid, u, was)
				}
			}
			if r.IntN(100) == 0 {
				u := UserQuota{UID: 1 + r.Uint32N(3), MaxBytes: r.Uint64N(20) * PageSize, MaxFiles: r.Uint64N(12)}
				if off := r.IntN(5) == 0; off {
					clear(limits)
					if s := setQuota(t, fs, true); s != OK {
						t.Fatal(s)
					}
				} else if limits[u.UID] = u; setQuota(t, fs, false, u) != OK {
					t.Fatal("no quota")
				}
			}
			if step%25 == 0 {
				if bad := Check(fs.Snapshot()); bad != nil {
					t.Fatalf("seed %d, step %d: %v", seed, step, bad)
				}
			}
		}
		for _, want := range []string{"*fsop.Create 0", "*fsop.Write 0", "*fsop.SetAttr 0", "*fsop.Remove 0"} {
			if outcomes[want] == 0 {
				t.Errorf("seed %d: %s never happened: %v", seed, want, outcomes)
			}
		}
		if outcomes[fmt.Sprintf("*fsop.Create %d", EDQUOT)]+outcomes[fmt.Sprintf("*fsop.Write %d", EDQUOT)] == 0 {
			t.Errorf("seed %d: no quota was ever reached: %v", seed, outcomes)
		}
	}
}

func ownedIn(s *Snapshot, uid uint32) Owner {
	r := s.view().GetQuota(&GetQuota{})
	i := slices.IndexFunc(r.Users, func(o Owner) bool { return o.UserQuota.UID == uid })
	if i < 0 {
		return Owner{}
	}
	return r.Users[i]
}

// There are more files than one operation counts. Users notice nothing until all are counted, and go on making files meanwhile.
func TestQuotasApplyOnceAllFilesAreCounted(t *testing.T) {
	fs, root := withQuotas(t)
	made := 0
	create := func() Status {
		made++
		return fs.Apply(&Op{Cred: Cred{UID: 1000}, Args: &Create{Dir: root, Name: fmt.Sprint(made)}}, 1).Code()
	}
	for range inodes.CountedByOrder + 10*inodes.CountedAtOnce {
		create()
	}
	if s := setQuota(t, fs, false, UserQuota{UID: EveryUser, MaxBytes: 0, MaxFiles: 10}); s != OK {
		t.Fatal(s)
	}
	allowed := 0
	for create() == OK {
		allowed++
	}
	now := getQuota(t, fs)
	if allowed < 5 || allowed > 15 || now.Counted != now.Last || len(now.Users) != 2 || now.Users[1].Files != uint64(made-1) {
		t.Errorf("%d more files were made; the quotas are %+v", allowed, now)
	}
	wantSound(t, fs.Snapshot())
	if s := setQuota(t, fs, true); s != OK || create() != OK || len(getQuota(t, fs).Users) != 0 {
		t.Errorf("after their end: status %d, and %+v", s, getQuota(t, fs))
	}
}

// Another cluster gets the quotas with the files.
func TestQuotasComeWithABackup(t *testing.T) {
	fs, root := withQuotas(t)
	if s := setQuota(t, fs, false, UserQuota{UID: EveryUser, MaxBytes: 1 << 20, MaxFiles: 0}, UserQuota{UID: 1000, MaxBytes: Unlimited, MaxFiles: 1}); s != OK {
		t.Fatal(s)
	}
	if err := fs.Refound(Config{Rules: fsop.RulesQuotas}, func(id FrontEnd) FrontEnd { return id }); err != nil {
		t.Fatal(err)
	}
	wantSound(t, fs.Snapshot())
	for i, want := range []Status{OK, EDQUOT} {
		if s := fs.Apply(&Op{Cred: Cred{UID: 1000}, Args: &Create{Dir: root, Name: fmt.Sprint(i)}}, 1).Code(); s != want {
			t.Errorf("file %d: status %d, want %d", i, s, want)
		}
	}
	if now := getQuota(t, fs); now.MaxBytes != 1<<20 {
		t.Errorf("the quotas are %+v", now)
	}
}

// Replicas of release 0.2 may be in one group with this release. They know no quotas: by their rules the results and the state must have the
// same bytes as for any unknown kind, also if the client has been removed from the cluster.
func TestEarlierRulesKnowNoQuotas(t *testing.T) {
	const removed = 999
	fs := withSettings(t, configured)
	before := fs.Snapshot().Root()
	for _, args := range []Args{&SetQuota{Order: []byte("order"), Signature: []byte("signature")}, &SetQuota{Signature: make([]byte, fsop.SignatureMax+1)}, &GetQuota{}, &SetSnapshots{}, &GetSnapshots{}, &Upkeep{}} {
		for _, via := range []FrontEnd{0, operator.ID, removed} {
			op := EncodeOp(&Op{Machine: "10.0.0.1", XID: 7, Args: args})
			unknown := bytes.Clone(op)
			unknown[2] = byte(fsop.KindEnd) + 50
			if got, want := fs.ExecuteFrom(via, op, 1), fs.ExecuteFrom(via, unknown, 1); !bytes.Equal(got, want) {
				t.Errorf("%T from %d is answered with %x, an unknown kind with %x", args, via, got, want)
			}
			got, ok := fs.QueryFrom(via, op)
			if want, alike := fs.QueryFrom(via, unknown); ok != alike || !bytes.Equal(got, want) {
				t.Errorf("%T as a query from %d is answered with %x, %v; an unknown kind with %x, %v", args, via, got, ok, want, alike)
			}
			if got, want := fs.RefuseOp(op, EACCES), fs.RefuseOp(unknown, EACCES); !bytes.Equal(got, want) {
				t.Errorf("%T: refused with %x, an unknown kind with %x", args, got, want)
			}
		}
	}
	if fs.Snapshot().Root() != before {
		t.Error("the state has changed")
	}
}

// Names take room in directories, and that belongs to the directory's owner. Otherwise empty files with long names, or hard links, would fill
// the file system whatever the quotas.
func TestNamesCountForAQuota(t *testing.T) {
	const user, most = 1000, 10 * PageSize
	for _, tc := range []struct {
		what string
		add  func(dir, file Handle, name string) Args
	}{
		{"empty files", func(dir, _ Handle, name string) Args { return &Create{Dir: dir, Name: name} }},
		{"hard links", func(dir, file Handle, name string) Args { return &Link{Object: file, Dir: dir, Name: name} }},
	} {
		fs, root := withQuotas(t)
		do := func(a Args) Result { return fs.Apply(&Op{Cred: Cred{UID: user}, Args: a}, 1) }
		dir := do(&Mkdir{Dir: root, Name: "d", Set: SetAttrs{Mode: ptr(uint32(0o700))}}).(*CreateResult).Object
		file := do(&Create{Dir: dir, Name: "f", Set: SetAttrs{Mode: ptr(uint32(0o600))}}).(*CreateResult).Object
		if s := setQuota(t, fs, false, UserQuota{UID: user, MaxBytes: most, MaxFiles: 0}); s != OK {
			t.Fatal(s)
		}
		s, n := OK, 0
		for ; s == OK && n < 1000; n++ {
			s = do(tc.add(dir, file, fmt.Sprintf("%0200d", n))).Code()
		}
		if owns := ownedIn(fs.Snapshot(), user); s != EDQUOT || owns.Bytes > most {
			t.Errorf("%s: after %d the status is %d; a user with a quota of %d bytes owns %d", tc.what, n, s, most, owns.Bytes)
		}
		// A client renames an open file instead of removing it, and programs replace files. Neither may need room.
		for _, a := range []Args{
			&Rename{FromDir: dir, FromName: "f", ToDir: dir, ToName: ".nfs000000000000000000000001"},
			&Rename{FromDir: dir, FromName: ".nfs000000000000000000000001", ToDir: dir, ToName: fmt.Sprintf("%0200d", 1)},
			&Remove{Dir: dir, Name: fmt.Sprintf("%0200d", 0)},
		} {
			if s := do(a).Code(); s != OK {
				t.Errorf("%s: %T at the quota: status %d", tc.what, a, s)
			}
		}
		wantSound(t, fs.Snapshot())
	}
}

// A gateway may serve a single directory, and must not learn what users have elsewhere.
func TestOnlyOperatorsReadQuotas(t *testing.T) {
	fs, root := withQuotas(t)
	if s := setQuota(t, fs, false, UserQuota{UID: 1000, MaxBytes: 0, MaxFiles: 9}); s != OK {
		t.Fatal(s)
	}
	fs.Apply(&Op{Cred: Cred{UID: 1000}, Args: &Create{Dir: root, Name: "f"}}, 1)
	for via, want := range map[FrontEnd]Status{gateway.ID: EPERM, operator.ID: OK} {
		if r := executed[*GetQuotaResult](t, fs, via, &GetQuota{}); r.Status != want || (len(r.Users) > 0) != (want == OK) {
			t.Errorf("%d is told %+v", via, r)
		}
	}
}

func TestStatFSShowsTheTightestLimitOfItsCaller(t *testing.T) {
	w := newSnapshotWorld(t, Config{Rules: fsop.RulesQuotas, MaxInodes: 100})
	root := w.root()
	w.fillPages(w.create(alice, root, "f", 0o644), 1, "a")
	w.orderQuotas(QuotaOrder{
		Users:   []UserQuota{{UID: alice.UID, MaxBytes: 10_000, MaxFiles: 1000}, {UID: EveryUser, MaxBytes: 1 << 30, MaxFiles: 5}},
		Exports: []ExportQuota{{Path: "/", MaxBytes: 50_000}},
	})
	sees := func(c Cred, want ...uint64) {
		t.Helper()
		r := must[*StatFSResult](w, c, &StatFS{Object: root})
		if got := []uint64{r.TotalBytes, r.FreeBytes, r.TotalFiles, r.FreeFiles}; !slices.Equal(got, want) {
			t.Errorf("user %d sees %v, want %v", c.UID, got, want)
		}
	}
	left := 50_000 - w.fs.state.Bytes
	sees(alice, 50_000, left, 100, 98)
	w.fs.Raise(RulesNewest)
	sees(alice, 10_000, 10_000-PageSize, 100, 98)
	sees(bob, 50_000, left, 5, 5)
	sees(superuser, 50_000, left, 100, 98)
	w.setExports([]Export{{Path: "/", Squash: SquashRoot, AnonUID: alice.UID}})
	sees(superuser, 10_000, 10_000-PageSize, 100, 98)
}
