package fsstate

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"bfsd/internal/core/fsop"
	"bfsd/internal/test/tier"
)

// Replicas of release 0.2 (commit 22e4d6d) may be in one group with this release, and its logs may be replayed. So by the rules of
// version 2, operations must give the same results and the same state as there, also when clocks are corrected. The digests come
// from running this test at that commit. TestLocksHaveTheBytesOfTheFirstRules does the same for commit ee8dc4c.
func TestOperationsHaveTheBytesOfTheSecondRules(t *testing.T) {
	tier.Slow(t)
	for seed, want := range []string{
		"f849795ea88b97b6", "9b533a0b1db84256", "7a853ccab316fbfa", "dae5c252f06e7e9b", "72e74c6f47da6b13", "df732b43d55934d9",
	} {
		if got := releasedHistory(2, uint64(seed), 3000); got != want {
			t.Errorf("history %d: %s, want %s", seed, got, want)
		}
	}
}

// The same for release 0.3 (commit 542be88) and the rules of version 3.
func TestOperationsHaveTheBytesOfTheThirdRules(t *testing.T) {
	tier.Slow(t)
	for seed, want := range []string{
		"aa7cb8d312f83eb3", "e398535fdda6df44", "864ba9b60e170c87", "f52151abf99ffd1e", "99256e49f26369dd", "cf83aa2bab80d6cf",
	} {
		if got := releasedHistory(3, uint64(seed), 3000); got != want {
			t.Errorf("history %d: %s, want %s", seed, got, want)
		}
	}
}

// The same for release 0.4 (commit c4df344) and the rules of version 4.
func TestOperationsHaveTheBytesOfTheFourthRules(t *testing.T) {
	tier.Slow(t)
	for seed, want := range []string{
		"fbc8ea50ec9c9edb", "b70dd32d7d14989d", "521a89291e0e1e4c", "6c010dea7f2b1a91", "7871e7de1b6c72a2", "17a34f0c6e837e27",
	} {
		if got := releasedHistory(4, uint64(seed), 3000); got != want {
			t.Errorf("history %d: %s, want %s", seed, got, want)
		}
	}
}

// The same for releases 0.5 and 0.6 (commits 5f76f99 and 3953119) and the rules of version 5.
func TestOperationsHaveTheBytesOfTheFifthRules(t *testing.T) {
	tier.Slow(t)
	for seed, want := range []string{
		"ab9dbc21a1d48c48", "b6804927ecb86420", "e2281b0644e76a55", "0b56c69e3ff7446c", "98ad2d72442e7dd1", "b8b8663f25dfb0c2",
	} {
		if got := releasedHistory(5, uint64(seed), 3000); got != want {
			t.Errorf("history %d: %s, want %s", seed, got, want)
		}
	}
}

// The same for release 0.7 (commit 8f0212f) and the rules of version 6.
func TestOperationsHaveTheBytesOfTheSixthRules(t *testing.T) {
	tier.Slow(t)
	for seed, want := range []string{
		"e58e7f670947e987", "573a1ce80c34e25e", "7339da7b0eaa42a0", "18d7d39e100edb9f", "edca62283db8c64c", "50816f7283630f8d",
	} {
		if got := releasedHistory(6, uint64(seed), 3000); got != want {
			t.Errorf("history %d: %s, want %s", seed, got, want)
		}
	}
}

// argsOfRules4 returns a random one of the operations on files that came with these rules.
func argsOfRules4(r *rand.Rand, file, other Handle) Args {
	name, offset, length := string(rune('a'+r.IntN(2))), r.Uint64N(9000), r.Uint64N(9000)
	all := []Args{
		&fsop.SetXattr{Object: file, How: fsop.XattrHow(r.IntN(3)), Name: name, Value: make([]byte, length)},
		&fsop.GetXattr{Object: file, Name: name},
		&fsop.ListXattrs{Object: file},
		&fsop.RemoveXattr{Object: file, Name: name},
		&fsop.Seek{Object: file, Offset: offset, Hole: r.IntN(2) == 0},
		&fsop.Allocate{Object: file, Offset: offset, Length: length},
		&fsop.Deallocate{Object: file, Offset: offset, Length: length},
		&fsop.CopyRange{To: file, From: other, ToOffset: offset, Length: length},
		&fsop.FindRemoved{Objects: []Handle{file, other}},
		&fsop.KeepRemoved{Objects: []Handle{file, other}},
	}
	return all[r.IntN(len(all))]
}

// argsOfRules5 returns a random one of the operations that these rules have brought or changed.
func argsOfRules5(r *rand.Rand, dir, file Handle, name string) Args {
	list := func() *fsop.ACL {
		var entries []fsop.ACLEntry
		for tag := range fsop.ACLOther + 1 {
			entry := fsop.ACLEntry{Tag: tag, Perm: r.Uint32N(8) | r.Uint32N(8)}
			if tag.Named() {
				entry.ID = r.Uint32N(3)
			}
			entries = append(entries, entry)
		}
		acl := fsop.NewACL(entries...)
		if r.IntN(5) == 0 {
			acl = ""
		}
		return &acl
	}
	mode, umask := r.Uint32N(0o1000)|0o700, r.Uint32N(0o100)
	all := []Args{
		&SetAttr{Object: file, Set: SetAttrs{ACL: list()}},
		&SetAttr{Object: dir, Set: SetAttrs{ACL: list(), DefaultACL: list()}},
		&Create{Dir: dir, Name: name, Set: SetAttrs{Mode: &mode, Umask: umask}},
		&Create{Dir: dir, Name: name, Set: SetAttrs{ACL: list()}},
		&Mkdir{Dir: dir, Name: name, Set: SetAttrs{Mode: &mode, Umask: umask}},
		&fsop.GetACL{Object: file},
		&fsop.GetACL{Object: dir},
		(&fsop.Fill{Object: file, Siblings: true}).Observe(true),
	}
	return all[r.IntN(len(all))]
}

// releasedHistory runs random operations by several users, machines and front ends, while operators change the exports. It returns a
// digest of all results and of their descriptions for copies, and of the state after every hundred operations.
func releasedHistory(rules Rules, seed uint64, steps int) string {
	const second = Time(1e9)
	r, now, sum := rand.New(rand.NewPCG(seed, 2)), 1e9*second, sha256.New()
	exports := []Export{
		{Path: "/"}, {Path: "/a", FrontEnds: []FrontEnd{1}}, {Path: "/a", ReadOnly: true}, {Path: "/b", Squash: SquashRoot, AnonUID: 9, AnonGID: 9},
	}
	signed := func(MemberKeys, []byte, []byte) bool { return true }
	fs := New(Config{Seed: Seed{1}, Mode: 0o777, Rules: rules, Duplicates: 64, MaxBytes: 1 << 22, Exports: exports, Signed: signed, History: rules >= 6})
	one := func(n uint32) uint32 { return r.Uint32N(n) }
	name := func() string { return string(rune('a' + r.IntN(6))) }
	var dirs, files []Handle
	for _, path := range []string{"/", "/a", "/b"} {
		dirs = append(dirs, fs.Apply(&Op{Args: &Resolve{Path: path}}, now).(*LookupResult).Object)
	}
	files = append(files, dirs[0])
	dir := func() Handle { return dirs[min(r.IntN(len(dirs)), r.IntN(len(dirs)))] }
	file := func() Handle { return files[max(0, len(files)-1-r.IntN(8))] } // the newest are most likely to exist
	attrs := func() (set SetAttrs) {
		if mode, size, id := one(0o10000), r.Uint64N(9000), one(3); r.IntN(2) == 0 {
			set.Mode = &mode
			if r.IntN(3) == 0 {
				set.Size = &size
			}
			if r.IntN(5) == 0 {
				set.UID, set.GID = &id, &id
			}
			set.Mtime.How = TimeHow(r.IntN(3))
		}
		return set
	}
	for step := range steps {
		via, machine := FrontEnd(one(3)), fmt.Sprint("10.0.0.", one(2))
		owner := LockOwner{Client: LockClient{Name: "m"}, SVID: one(2), OH: "o"}
		span := LockRange{Offset: r.Uint64N(2), Length: r.Uint64N(3)}
		var a Args
		switch r.IntN(40) {
		case 0, 1, 2:
			a = &Create{Dir: dir(), Name: name(), How: CreateHow(r.IntN(3)), Set: attrs(), Verf: r.Uint64N(2)}
		case 3:
			a = &Mkdir{Dir: dir(), Name: name(), Set: attrs()}
		case 4:
			a = &Symlink{Dir: dir(), Name: name(), Target: name()}
		case 5:
			a = &Mknod{Dir: dir(), Name: name(), Type: TypeFIFO, Set: attrs()}
		case 6, 7:
			a = &Link{Object: file(), Dir: dir(), Name: name()}
		case 8, 9:
			a = &Rename{FromDir: dir(), FromName: name(), ToDir: dir(), ToName: name()}
		case 10:
			a = &Remove{Dir: dir(), Name: name()}
		case 11:
			a = &Rmdir{Dir: dir(), Name: name()}
		case 12:
			a = &SetAttr{Object: file(), Set: attrs()}
		case 13, 14:
			a = &Write{Object: file(), Offset: r.Uint64N(9000), Data: []byte(name())}
		case 15:
			a = &Lookup{Dir: dir(), Name: []string{name(), ".."}[r.IntN(2)]}
		case 16:
			a = &ReadDir{Dir: dir(), Plus: true}
		case 17:
			a = &Access{Object: file(), Mask: 0x3f}
		case 18, 19, 24, 25:
			a = &Lock{Object: file(), Owner: owner, Range: span, Exclusive: one(2) == 0, Block: one(2) == 0, State: one(3), Front: "front", Server: "10.0.0.9"}
		case 20:
			a = &Unlock{Object: file(), Owner: owner, Range: span}
		case 21:
			a = &LockCancel{Object: file(), Owner: owner, Range: span, Exclusive: one(2) == 0}
		case 22, 26, 27:
			a = &LockRenew{Clients: []uint64{r.Uint64N(9)}}
			granted, _ := DecodeResult(KindLockGrants, fs.ExecuteFrom(via, EncodeOp(&Op{Args: &LockGrants{Front: "front"}}), now))
			for _, g := range granted.(*LockGrantsResult).Grants {
				a = &LockAnswer{Object: g.Object, ID: g.ID, Answer: GrantAnswer(r.IntN(4))}
			}
		case 23:
			a = &LockLives{}
		case 28:
			a = &LockTest{Object: file(), Owner: owner, Range: span, Exclusive: one(2) == 0}
		case 29, 30:
			a = &Share{Object: file(), Owner: owner, Access: one(4), Deny: one(4), State: one(3)}
		case 31:
			a = &Unshare{Object: file(), Owner: owner}
		case 32:
			a = &LockRelease{Client: owner.Client, State: one(4), All: one(8) == 0}
		case 33:
			a = &Resolve{Path: "/" + name() + "/" + name()}
		case 34:
			a = &Observe{Object: file(), Entries: 4096, Begin: one(2) == 0}
		case 35:
			a = &ReadLink{Object: file()}
		case 36, 37, 38:
			a = &Read{Object: file(), Offset: r.Uint64N(9000), Count: 100}
		case 39:
			r.Shuffle(len(exports), func(i, j int) { exports[i], exports[j] = exports[j], exports[i] })
			order := PolicyOrder{Replaces: fs.view().Policy().Version, Exports: exports[:1+r.IntN(len(exports))]}
			a = &SetPolicy{Order: fsop.AppendValue(nil, &order)}
		}
		if rules >= 4 && r.IntN(4) == 0 {
			a = argsOfRules4(r, file(), file())
		}
		if rules >= 5 && r.IntN(4) == 0 {
			a = argsOfRules5(r, dir(), file(), name())
		}
		if rules >= 6 && r.IntN(20) == 0 {
			a = &fsop.Fill{Object: file(), Siblings: one(2) == 0}
		}
		now += Time(r.Int64N(int64(second)))
		if r.IntN(20) == 0 { // clocks are set, or another primary has another one
			now += []Time{10, -10, 100, -100, 299, -299, 301, -301, 3600, -3600, 90000, -90000}[r.IntN(12)] * second
		}
		user := one(3)
		op := &Op{Cred: Cred{UID: user, GID: user, GIDs: []uint32{one(3)}}, Machine: machine, XID: one(40), Caller: one(2), Args: a}
		if rules >= 5 && r.IntN(4) == 0 { // the group that matters comes after 16 others
			claimed := op.Cred.GIDs
			op.Cred.GIDs = append(slices.Repeat([]uint32{9}, 16), one(3))
			op.Cred.LookedUp, op.Cred.Claimed = true, claimed
		}
		out := fs.ExecuteFrom(via, EncodeOp(op), now)
		sum.Write(out)
		_, _, effects := fs.Effects(true)
		sum.Write(effects)
		if made, err := DecodeResult(a.Kind(), out); err == nil && made.Code() == OK {
			if c, ok := made.(*CreateResult); ok && c.Attr.Type == TypeDirectory {
				dirs = append(dirs, c.Object)
			} else if ok {
				files = append(files, c.Object)
			}
		}
		if step%100 == 99 {
			root := fs.Root()
			sum.Write(root[:])
		}
	}
	return hex.EncodeToString(sum.Sum(nil)[:8])
}
