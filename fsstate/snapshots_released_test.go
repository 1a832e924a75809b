package fsstate

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"testing"

	"bfsd/internal/test/tier"
)

// Replicas of release 0.3 and of this one serve together during an upgrade. The sum is what that release computes for this history.
func TestSnapshotsByRules3AreThoseOfTheirRelease(t *testing.T) {
	tier.Long(t)
	const released = "2c990d496b6f5ca9 48be7ffa9ce75a30"
	r, sum := rand.New(rand.NewPCG(1, 6)), sha256.New()
	fs := New(Config{Rules: 3, Mode: 0o777, MaxBytes: 12 << 20, Signed: hashSigned, Schedule: Schedule{Every: 3600, Hourly: 2, Daily: 1}})
	now, handles := Time(1e18), []Handle{{rootIno, generation(new(Seed), rootIno)}}
	for range 12_000 {
		some := func() Handle { return handles[r.IntN(2)*(len(handles)-1-r.IntN(min(len(handles), 12)))] }
		name := func() string { return [...]string{"a", "b", "c", "d", "s0", "s1", "..", SnapshotDir}[r.IntN(8)] }
		size, mode := uint64(r.IntN(3)*r.IntN(400_000)), [...]uint32{0o777, 0o777, 0o4777, 0o700}[r.IntN(4)]
		snapshots := EncodeSnapshotOrder(&[]SnapshotOrder{
			{Replaces: fs.view().getSnapshots().Version, Create: name()}, {Replaces: fs.view().getSnapshots().Version, Delete: []string{name()}},
		}[r.IntN(2)])
		policy, _ := EncodePolicyOrder(&PolicyOrder{Replaces: fs.view().policy().Version, Exports: []Export{{Path: "/"}, {Path: "/" + name()}}[:1+r.IntN(2)]})
		quota := EncodeQuotaOrder(&QuotaOrder{Replaces: fs.super.quotas.version, Users: []UserQuota{{1, size, 0}}, Exports: []ExportQuota{{Path: "/", MaxBytes: 1 << 30}}})
		all := [...]Args{
			&Create{Dir: some(), Name: name(), Set: SetAttrs{Mode: &mode, Size: &size}}, &Mkdir{Dir: some(), Name: name(), Set: SetAttrs{Mode: &mode}},
			&Symlink{Dir: some(), Name: name(), Target: "t"}, &Link{some(), some(), name()}, &Rename{some(), name(), some(), name()},
			&Remove{some(), name()}, &Rmdir{some(), name()}, &SetAttr{Object: some(), Set: SetAttrs{Size: &size}},
			&Write{some(), size, bytes.Repeat([]byte{byte(r.IntN(2))}, r.IntN(300_000))}, &Read{some(), size, 9000}, &Access{some(), 0x3f},
			&Lookup{some(), name()}, &Lookup{some(), name()}, &Lookup{some(), name()}, &ReadDir{Dir: some(), Plus: true}, &Upkeep{}, &GetSnapshots{},
			[...]Args{
				&SetSnapshots{snapshots, hashSignature(SnapshotOrderDomain, snapshots)}, &SetSnapshots{snapshots, hashSignature(SnapshotOrderDomain, snapshots)},
				&SetPolicy{policy, hashSignature(PolicyOrderDomain, policy)}, &SetQuota{quota, hashSignature(QuotaOrderDomain, quota)},
			}[r.IntN(4)],
		}
		args := all[r.IntN(len(all))]
		if now += Time(r.IntN(2)) * minute; r.IntN(1000) == 0 {
			now -= 3 * hour
		}
		result := fs.Execute(EncodeOp(&Op{Cred: Cred{UID: uint32(r.IntN(3))}, Args: args}), now)
		sum.Write(result)
		switch got, _ := DecodeResult(args.Kind(), result); got := got.(type) {
		case *CreateResult:
			if got.Status == OK {
				handles = append(handles, got.Object)
			}
		case *LookupResult:
			if got.Status == OK {
				handles = append(handles, got.Object)
			}
		}
	}
	if got := fmt.Sprintf("%.8x %.8x", sum.Sum(nil), fs.Root()); got != released {
		t.Errorf("results and root are %s, want %s", got, released)
	}
}
