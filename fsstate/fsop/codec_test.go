package fsop

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"github.com/hashicorp/go-msgpack/v2/codec"

	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
)

// sampleOps returns one operation of every kind, with every field set, and then some with lists,
// umasks and looked-up groups.
func sampleOps() []*Op {
	h := Handle{Ino: 7, Gen: 0xdeadbeef01020304}
	set := SetAttrs{
		Mode: new(uint32(0o4755)), UID: new(uint32(1000)), GID: new(uint32(100)), Size: new(uint64(1) << 40),
		Atime: SetTime{How: TimeServer}, Mtime: SetTime{How: TimeClient, Time: 1234567890123456789},
	}
	all := []Args{
		&GetAttr{Object: h},
		&SetAttr{Object: h, Set: set, Guard: new(Time(99))},
		&Lookup{Dir: h, Name: "file"},
		&Access{Object: h, Mask: 0x3f},
		&ReadLink{Object: h},
		&Read{Object: h, Offset: 1 << 33, Count: IOMax},
		&Write{Object: h, Offset: 4096, Data: []byte("hello, world")},
		&Create{Dir: h, Name: "new\xff", How: Exclusive, Set: set, Verf: 1<<63 + 1},
		&Mkdir{Dir: h, Name: "dir", Set: set},
		&Symlink{Dir: h, Name: "sym", Set: set, Target: "../else/where"},
		&Mknod{Dir: h, Name: "dev", Type: TypeBlock, Set: set, Major: 8, Minor: 1},
		&Remove{Dir: h, Name: "x"},
		&Rmdir{Dir: h, Name: "y"},
		&Rename{FromDir: h, FromName: "a", ToDir: Handle{Ino: 1, Gen: 2}, ToName: "b"},
		&Link{Object: h, Dir: Handle{Ino: 1, Gen: 2}, Name: "l"},
		&ReadDir{Dir: h, Cookie: 3, Verf: 4, Plus: true, Limits: [2]DirLimit{{Bytes: 4096, PerEntry: 24}, {Bytes: 8192, PerEntry: 120}}},
		&StatFS{Object: h},
		&Resolve{Path: "/a/b"},
	}
	all = append(all, sampleLockArgs(h)...)
	all = append(all, &SetPolicy{Command: []byte("order"), Signature: []byte("signature")}, &GetPolicy{}, &ListExports{},
		&SetKey{Command: []byte("order"), Signature: []byte("signature")}, &GetKeys{},
		&SetSettings{Command: []byte("order"), Signature: []byte("signature")}, &GetSettings{}, &VoteSettings{Configuration: sampleConfiguration}, &VoteRoom{Bytes: 1 << 33},
		&Observe{Object: h, Entries: 4096, Begin: true},
		&SetQuota{Command: []byte("order"), Signature: []byte("signature")}, &GetQuota{From: 1000},
		&SetDirQuota{Command: []byte("order"), Signature: []byte("signature")}, &ListDirQuotas{From: 2, Path: "/a"},
		&SetHeld{Command: []byte("order"), Signature: []byte("signature")}, &SurveyQuotas{Path: "/a", From: 2, Alone: true}, &FindQuota{Dir: h},
		&RenewHandles{Command: []byte("order"), Signature: []byte("signature")}, &CheckHandles{}, &ListRestoreNotes{From: 2},
		&Require{Command: []byte("order"), Signature: []byte("signature")}, &GetRequirement{},
		&SubmitProposal{Proposal: []byte("proposal"), Approvals: []Approval{{102, []byte("signature")}}, OnlyCheck: true},
		&SetSnapshots{Command: []byte("order"), Signature: []byte("signature")}, &GetSnapshots{}, &Upkeep{},
		&LockHeld{Client: LockClient{Name: "nfs4/a", Via: "gateway"}},
		&LockForget{Client: LockClient{Name: "nfs4/a"}, Holdings: []Holding{{Ino: 2, SVID: 3, OH: "mark"}, {Ino: 2, OH: "owner", Share: true}}},
		&Uncover{Ino: 2, Cover: 3, Owner: LockOwner{Client: LockClient{Name: "nfs4/a"}, SVID: 4}, Locks: []CoveredLock{{LockRange{1, 2}, true}}},
		&PauseCovers{Ino: 2},
		&DiffPath{"a", "b", "/c", []Pair{{2, 3, 4}}},
		&GetSeals{}, &FindSeal{Target{h, "name"}},
		&CommandSnapshots{Command: EncodeSnapshotCommand(&SnapshotCommand{Replaces: 3, Restore: &RestoreCommand{"monday", "/a", "/b", "undo", false}}), Signature: []byte("signature")},
		&DescribeSnapshots{}, &DiffSnapshots{From: "monday", To: "friday", Cursor: Cursor{Ino: 2, Slot: 3}},
		&ListNames{Snapshot: "monday", Ino: 2, Slot: 3}, &WeighSnapshots{Cursor{2, 3, 4}},
		&GetXattr{h, "tag"}, &ListXattrs{h}, &SetXattr{h, XattrCreate, "tag", []byte("blue")}, &RemoveXattr{h, "tag"},
		&Seek{h, 5, true}, &Allocate{h, 5, 1 << 33}, &Deallocate{h, 5, 1 << 33}, &CopyRange{h, Handle{Ino: 1, Gen: 2}, 1 << 33, 5, 6000},
		&FindRemoved{[]Handle{h}}, &KeepRemoved{[]Handle{h}}, &GetLedger{}, &ChangeLedger{[]byte("{}")},
		&GetACL{h},
		&SetAttr{Object: h, Set: SetAttrs{ACL: new(sampleACL), DefaultACL: new(ACL)}},
		&Create{Dir: h, Name: "masked", Set: SetAttrs{Mode: set.Mode, Umask: 0o22}},
		&Fill{h, true, 4096, "name", true},
		&SetAuditLog{AppendValue(nil, &AuditLogCommand{3, AuditLogSettings{true, 1 << 20, 30}}), []byte("signature")}, &GetAuditLog{}, &ReadAuditLog{1, 2, 3, 4},
		&ListMany{[]Cursor{{Ino: 2, Slot: 3}}}, &ListLocks{[2]uint64{1, 2}}, &SumUsage{2})
	ops := make([]*Op, 0, len(all))
	for _, a := range all {
		ops = append(ops, &Op{Cred: Cred{UID: 1000, GID: 100, GIDs: []uint32{4, 24, 100000}}, Machine: "192.0.2.1", Caller: 0xbee, XID: 0xcafe, Args: a})
	}
	many := Cred{UID: 1001, GID: 100, GIDs: slices.Repeat([]uint32{24, 100000}, 9), LookedUp: true, Claimed: []uint32{4}}
	return append(ops,
		&Op{Cred: many, Args: &Mkdir{Dir: h, Name: "team", Set: SetAttrs{DefaultACL: new(sampleACL)}}},
		&Op{Cred: Cred{GIDs: []uint32{}, LookedUp: true}, Args: &Write{Object: h, Data: []byte("data")}})
}

// sampleResults returns one result of every kind, with every field set.
func sampleResults() map[Kind]Result {
	attr := &Attr{
		Type: TypeRegular, Mode: 0o644, Nlink: 1, UID: 2, GID: 3, Size: 4, Used: 5, Major: 6, Minor: 7, Ino: 8, Gen: 9,
		Atime: 10, Mtime: -11, Ctime: 12,
	}
	wcc := Wcc{Before: &PreAttr{Size: 1, Mtime: 2, Ctime: 3}, After: attr}
	h := Handle{Ino: 8, Gen: 9}
	samples := map[Kind]Result{
		KindGetAttr:  &GetAttrResult{Attr: *attr},
		KindSetAttr:  &SetAttrResult{Head: Head{ENOTSYNC}, Wcc: wcc},
		KindLookup:   &LookupResult{Object: h, Attr: attr, Dir: attr},
		KindAccess:   &AccessResult{Attr: attr, Granted: 5},
		KindReadLink: &ReadLinkResult{Attr: attr, Target: "t"},
		KindRead:     &ReadResult{Attr: attr, EOF: true, Data: []byte("data")},
		KindWrite:    &WriteResult{Wcc: wcc, Count: 4},
		KindCreate:   &CreateResult{Object: h, Attr: attr, Dir: wcc},
		KindMkdir:    &CreateResult{Object: h, Attr: attr, Dir: wcc},
		KindSymlink:  &CreateResult{Object: h, Attr: attr, Dir: wcc},
		KindMknod:    &CreateResult{Object: h, Attr: attr, Dir: wcc},
		KindRemove:   &RemoveResult{Dir: wcc},
		KindRmdir:    &RemoveResult{Head: Head{ENOTEMPTY}, Dir: wcc},
		KindRename:   &RenameResult{From: wcc, To: wcc},
		KindLink:     &LinkResult{Attr: attr, Dir: wcc},
		KindReadDir: &ReadDirResult{Dir: attr, Verf: 1, Entries: []DirEntry{
			{Name: ".", Cookie: 1, Ino: 8, Gen: 9, Attr: attr}, {Name: "..", Cookie: 2, Ino: 1, Gen: 1},
		}},
		KindStatFS:  &StatFSResult{Attr: attr, TotalBytes: 1, FreeBytes: 2, TotalFiles: 3, FreeFiles: 4},
		KindResolve: &LookupResult{Object: h, Attr: attr},
	}
	maps.Copy(samples, sampleLockResults(h))
	export := Export{
		Path: "/a", Dir: 7, ReadOnly: true, Squash: SquashAll, AnonUID: 65534, AnonGID: 65533, FrontEnds: []FrontEnd{0, 100}, Machines: []string{"10.0.0.0/8"},
	}
	maps.Copy(samples, map[Kind]Result{
		KindSetPolicy:    &SetPolicyResult{Head: Head{ENOENT}, Version: 3, Failed: "/a"},
		KindGetPolicy:    &GetPolicyResult{Policy: Policy{Version: 3, Exports: []Export{export}}},
		KindGetLedger:    &GetLedgerResult{Ledger: []byte("{}")},
		KindChangeLedger: &ChangeLedgerResult{Head{ENOTSYNC}},
		KindSetKey:       &SetKeyResult{Head: Head{ENOTSYNC}, Version: 3, Number: 2},
		KindSetSettings:  &SetSettingsResult{Head: Head{ENOSPC}, Version: 3},
		KindGetSettings: &GetSettingsResult{
			Settings: Settings{Version: 3, Members: sampleConfiguration.Members, Highest: 102, Removed: []FrontEnd{101}, Resized: Resized{Bytes: true}, Taken: sampleConfiguration}, MaxBytes: 1 << 33, MaxInodes: 1000, Bytes: 300, Inodes: 5,
		},
		KindVoteSettings: &VoteSettingsResult{Version: 1, Taken: true},
		KindVoteRoom:     &VoteRoomResult{Room: 1 << 32},
		KindObserve:      &ObserveResult{Facts: []byte{1, 2}, Whole: true, FeatureLevel: 2, Seed: Seed{3}, Policy: &Policy{Version: 1, Exports: []Export{{Path: "/", Dir: 1}}}},
		KindSetQuota:     &SetQuotaResult{Head: Head{ENOTSYNC}, Version: 3},
		KindGetQuota: &GetQuotaResult{
			Version: 3, On: true, Counted: 7, Last: 9, MaxBytes: 1 << 30, MaxFiles: 1000, More: true, Users: []Owner{{UserQuota{1000, Unlimited, 5}, 300, 4}},
			Exports: []ExportUse{{ExportQuota{"/a", 1 << 30, 0}, 300, 4}},
		},
		KindSetSnapshots: &SetSnapshotsResult{Head: Head{ENOTSYNC}, Version: 3},
		KindGetSnapshots: &GetSnapshotsResult{
			Version: 3, Schedule: Schedule{3600, 24, 14, 8}, Due: 9, Snapshots: []SnapshotInfo{{"monday", 7, true, 4096}}, Bytes: 8192, Freeing: 1,
		},
		KindCommandSnapshots: &CommandSnapshotsResult{Head: Head{ENOTDIR}, Failed: "/a", Live: true},
		KindDescribeSnapshots: &DescribeSnapshotsResult{
			Directory: ".old", Command: RestoreCommand{"monday", "/a", "/b", "undo", false}, Progress: RestoreProgress{RestorePlacing, 1, 2, 3, 4, 5}, Waiting: true, Free: 6,
		},
		KindDiffSnapshots: &DiffSnapshotsResult{
			Names: []ChangedName{{Dir: 1, Name: "a", After: FileRef{2, TypeRegular, 1}}}, Files: []ChangedFile{{FileRef{3, TypeRegular, 0}, true}}, Cursor: Cursor{Ino: 3}, Done: true,
		},
		KindListNames:      &ListNamesResult{Parent: 1, Names: []DirEntry{{Name: "a", Ino: 2}}, Slot: NoNames},
		KindWeighSnapshots: &WeighSnapshotsResult{Names: []string{"monday"}, Weights: []Weight{{0, 0, -4096}}, Cursor: Cursor{2, 3, 4}, Done: true},
		KindGetXattr:       &GetXattrResult{Value: []byte("blue")},
		KindListXattrs:     &ListXattrsResult{Names: []string{"a", "tag"}},
		KindSetXattr:       &SetAttrResult{Head{E2BIG}, wcc},
		KindRemoveXattr:    &SetAttrResult{Head{ENODATA}, wcc},
		KindSeek:           &SeekResult{Offset: 1 << 33, EOF: true},
		KindAllocate:       &RangeResult{Wcc: wcc, Count: 1 << 33},
		KindDeallocate:     &RangeResult{Wcc: wcc, Count: 4},
		KindCopyRange:      &RangeResult{Wcc: wcc, Count: CopyMax},
		KindFindRemoved:    &RemovedResult{Objects: []Handle{h}},
		KindKeepRemoved:    &RemovedResult{Objects: []Handle{h}},
		KindUpkeep:         &UpkeepResult{More: true},
		KindLockHeld:       &LockHeldResult{Holdings: []Holding{{Ino: 2, SVID: 3, OH: "mark"}}, Lapsed: []uint64{7}},
		KindLockForget:     &LockResult{Wake: true},
		KindUncover:        &LockResult{Wake: true},
		KindPauseCovers:    &LockResult{},
		KindGetKeys:        &GetKeysResult{Version: 3, Keys: []MemberKey{{Member: 100, Number: 2, Version: 3, Key: []byte("key")}}},
		KindListExports:    &ListExportsResult{Exports: []ExportEntry{{Path: "/a", Machines: []string{"10.0.0.0/8"}}}},
	})
	samples[KindFill] = samples[KindObserve]
	record := Record{300, 200, Renamed, TypeRegular, 1000, "192.0.2.1", 2, 3, 4, "a", "b"}
	samples[KindSetAuditLog] = &SetAuditLogResult{Head{ENOTSYNC}}
	samples[KindGetAuditLog] = &GetAuditLogResult{Head{}, AuditLogHead{1, AuditLogSettings{true, 2, 3}, "operator", 4, 5, 6, 7, 8}, 9, 10, 11, []AuditLogSource{{100, "desk", true, 1, 2}}}
	samples[KindReadAuditLog] = &ReadAuditLogResult{Head{}, []AuditLogChunk{{100, string(record.Append(nil))}}, true, 100, 1}
	samples[KindListMany] = &ListManyResult{Lists: []ListNamesResult{*samples[KindListNames].(*ListNamesResult)}}
	samples[KindSumUsage] = &SumUsageResult{Head{}, []UsageSum{{UsageKey{2, 1000}, Usage{3, 4096, 192}}}, []UsageDir{{2, 1, "monday"}}, 4, 5, true}
	samples[KindSetDirQuota] = &SetDirQuotaResult{Head{ENOTDIR}, 3, 1}
	samples[KindListDirQuotas] = &ListDirQuotasResult{Head{}, 3, 4, 5, []DirUse{{2, DirQuota{"/a", 1, 2, 3, 4}, 1, 2, 4096, 1}}, 3}
	samples[KindSetHeld], samples[KindFindQuota] = &SetHeldResult{Head{ENOTSYNC}}, &FindQuotaResult{Head{}, 2}
	samples[KindRenewHandles], samples[KindCheckHandles] = &RenewHandlesResult{Head{ENOTSYNC}}, &CheckHandlesResult{Head{}, true}
	samples[KindDiffPath] = &DiffPathResult{Before: FileRef{2, TypeRegular, 1}, Pairs: []PairDiff{{[]ChangedFile{{Contents: true}}, []ChangedName{{Name: "a"}}, 3}}}
	samples[KindRequire], samples[KindGetRequirement] = &RequireResult{Head{EAPPROVAL}}, &GetRequirementResult{Head{}, 1, 2}
	samples[KindSubmitProposal] = &SubmitProposalResult{Head{EIO}, 1, ENOENT}
	samples[KindListRestoreNotes] = &ListRestoreNotesResult{Head{}, []RestoreNote{{RestoreKept, FileRef{2, TypeRegular, 1}}}, 3}
	samples[KindGetSeals] = &GetSealsResult{Head{}, 3, []Seal{{"/a", 2, Second, Day}}, []string{"/a"}}
	samples[KindFindSeal] = &FindSealResult{Head{}, "/a", Day}
	samples[KindSurveyQuotas] = &SurveyQuotasResult{Head{}, 3, 4, 5, true, 1, []DirAccount{{DirUse{Ino: 2, Bytes: 4096}, 8192, true}}, []DirParent{{2, 1}}, 3}
	samples[KindListLocks] = &ListLocksResult{Head{}, []LockInfo{{2, 3, 4, true, true, true, 100, "gateway-100", "127.0.0.1"}}, [2]uint64{1, 2}}
	samples[KindGetACL] = &GetACLResult{Attr: attr, ACLs: ACLs{minimalACL, sampleACL}}
	return samples
}

func TestOpRoundTrip(t *testing.T) {
	seen := map[Kind]bool{}
	for _, op := range sampleOps() {
		seen[op.Args.Kind()] = true
		b := EncodeOp(op)
		got, err := DecodeOp(b)
		if err != nil {
			t.Fatalf("%T: %v", op.Args, err)
		}
		if d := cmp.Diff(op, got, cmpopts.IgnoreUnexported(Op{})); d != "" {
			t.Errorf("%T changed in a round trip (-sent +got):\n%s", op.Args, d)
		}
		if again := EncodeOp(got); !bytes.Equal(again, b) {
			t.Errorf("%T: the same value has different encodings", op.Args)
		}
		if pre := AppendOp([]byte("pre"), op); !bytes.Equal(pre, append([]byte("pre"), b...)) {
			t.Errorf("%T: AppendOp and EncodeOp differ", op.Args)
		}
	}
	for k := KindNone + 1; k < KindEnd; k++ {
		if !seen[k] {
			t.Errorf("no sample of kind %d", k)
		}
	}
}

func TestResultRoundTrip(t *testing.T) {
	samples := sampleResults()
	for k := KindNone + 1; k < KindEnd; k++ {
		r, ok := samples[k]
		if !ok {
			t.Fatalf("no sample of kind %d", k)
		}
		b := EncodeResult(r)
		got, err := DecodeResult(k, b)
		if err != nil {
			t.Fatalf("%T: %v", r, err)
		}
		if d := cmp.Diff(r, got); d != "" {
			t.Errorf("%T changed in a round trip (-sent +got):\n%s", r, d)
		}
	}
}

func TestStatusAloneDecodesAsEveryKind(t *testing.T) {
	b := EncodeResult(Head{Status: EBADOP})
	for k := KindNone + 1; k < KindEnd; k++ {
		got, err := DecodeResult(k, b)
		if err != nil {
			t.Fatalf("kind %d: %v", k, err)
		}
		if d := cmp.Diff(NewResult(k, EBADOP), got); d != "" {
			t.Errorf("kind %d (-want +got):\n%s", k, d)
		}
	}
}

// TestGoldenEncodings pins the bytes that replicas of different builds must agree on.
// UPDATE_GOLDEN=1 rewrites the file.
func TestGoldenEncodings(t *testing.T) {
	var buf strings.Builder
	for _, op := range sampleOps() {
		fmt.Fprintf(&buf, "op %d %x\n", op.Args.Kind(), EncodeOp(op))
	}
	samples := sampleResults()
	for k := KindNone + 1; k < KindEnd; k++ {
		fmt.Fprintf(&buf, "result %d %x\n", k, EncodeResult(samples[k]))
	}
	path := filepath.Join("testdata", "encodings.golden")
	if os.Getenv("UPDATE_GOLDEN") != "" {
		if err := os.WriteFile(path, []byte(buf.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if d := cmp.Diff(string(want), buf.String()); d != "" {
		t.Errorf("the encoding changed, so replicas of different builds diverge (-golden +now):\n%s", d)
	}
}

// plainMsgpack returns go-msgpack's own encoding, which codec_hot.go must match.
func plainMsgpack(t testing.TB, v any) []byte {
	var b []byte
	kit.Must(t, codec.NewEncoderBytes(&b, newMsgpack()).Encode(v))
	return b
}

// plainOp is an operation as go-msgpack sees it.
type plainOp struct {
	Env  envelope
	Args any
}

// plainOpWithRights is plainOp with lists or a umask.
type plainOpWithRights struct {
	Env    envelope
	Rights rights
	Args   any
}

// encodePlain is EncodeOp by go-msgpack.
func encodePlain(t testing.TB, op *Op) (b []byte) {
	env := envelope{op.Args.Kind(), op.Cred, op.Machine, op.Caller, op.XID}
	if gids := op.Cred.GIDs; op.Cred.LookedUp {
		b, _ = binary.Append([]byte{0xc3, byte(len(gids) >> 8), byte(len(gids))}, binary.BigEndian, gids)
		env.Cred.GIDs = op.Cred.Claimed
	}
	if r := rightsOf(op.Args); r != nil {
		return append(b, plainMsgpack(t, &plainOpWithRights{env, *r, op.Args})...)
	}
	return append(b, plainMsgpack(t, &plainOp{env, op.Args})...)
}

// decodePlain is DecodeOp by go-msgpack.
func decodePlain(t testing.TB, kind Kind, b []byte) *plainOp {
	gids, b := CutGroups(b)
	op, with := &plainOp{Args: NewArgs(kind)}, &plainOpWithRights{Args: NewArgs(kind)}
	if decoder := codec.NewDecoderBytes(b, newMsgpack()); b[0] == arrayOf3 {
		kit.Must(t, decoder.Decode(with))
		op = &plainOp{with.Env, with.Args}
	} else {
		kit.Must(t, decoder.Decode(op))
	}
	if op.Args == nil { // it was encoded as nil, which means the zero value
		op.Args = NewArgs(kind)
	}
	if s := attrsOf(op.Args.(Args)); s != nil {
		s.Umask, s.ACL, s.DefaultACL = with.Rights.Umask, with.Rights.ACL, with.Rights.DefaultACL
	}
	if gids != nil {
		op.Env.Cred.GIDs, op.Env.Cred.Claimed, op.Env.Cred.LookedUp = gids, op.Env.Cred.GIDs, true
	}
	return op
}

func checkOpEncoding(t testing.TB, op *Op) {
	t.Helper()
	plain := encodePlain(t, op)
	if got := EncodeOp(op); !bytes.Equal(got, plain) {
		t.Errorf("%T is encoded as\n%x, go-msgpack gives\n%x", op.Args, got, plain)
	}
	want := decodePlain(t, op.Args.Kind(), plain).Args
	if CheckOp(op) != nil {
		return
	}
	got, err := DecodeOp(plain)
	if err != nil {
		t.Fatalf("%T: %v", op.Args, err)
	}
	if !reflect.DeepEqual(want, got.Args) { // unlike cmp, it compares a megabyte at once
		t.Errorf("%T (-go-msgpack +ours):\n%s", op.Args, cmp.Diff(want, got.Args))
	}
}

func checkResultEncoding(t testing.TB, kind Kind, r Result) {
	t.Helper()
	plain := plainMsgpack(t, r)
	if got := EncodeResult(r); !bytes.Equal(got, plain) {
		t.Errorf("%T is encoded as\n%x, go-msgpack gives\n%x", r, got, plain)
	}
	want := NewResult(kind, OK)
	kit.Must(t, codec.NewDecoderBytes(plain, newMsgpack()).Decode(want))
	got, err := DecodeResult(kind, plain)
	if err != nil {
		t.Fatalf("%T: %v", r, err)
	}
	if !reflect.DeepEqual(want, got) {
		t.Errorf("%T (-go-msgpack +ours):\n%s", r, cmp.Diff(want, got))
	}
}

// TestEncodingMatchesGoMsgpack compares the hand-written encoders and decoders with go-msgpack: on
// the samples, at every length where the encoding of data changes, and on random values, which
// favor the limits of number formats.
func TestEncodingMatchesGoMsgpack(t *testing.T) {
	tier.Slow(t)
	for _, op := range sampleOps() {
		checkOpEncoding(t, op)
	}
	for kind, r := range sampleResults() {
		checkResultEncoding(t, kind, r)
	}
	for _, n := range []int{0, 1, 31, 32, 255, 256, 65535, 65536, IOMax} {
		data := bytes.Repeat([]byte{7}, n)
		checkOpEncoding(t, &Op{Args: &Write{Object: Handle{1, 2}, Offset: 3, Data: data}})
		checkResultEncoding(t, KindRead, &ReadResult{EOF: true, Data: data})
	}
	rnd := rand.New(rand.NewPCG(3, 4))
	for range 20_000 {
		op := &Op{Args: NewArgs(KindNone + 1 + Kind(rnd.IntN(int(KindEnd)-1)))}
		randomize(rnd, reflect.ValueOf(&op.Cred).Elem())
		randomize(rnd, reflect.ValueOf(op.Args).Elem())
		if s, lists := attrsOf(op.Args), []*ACL{nil, new(ACL), new(sampleACL)}; s != nil {
			if s.ACL, s.DefaultACL = lists[rnd.IntN(3)], lists[rnd.IntN(3)]; rnd.IntN(3) > 0 {
				s.Umask, s.ACL, s.DefaultACL = 0, nil, nil // the usual case
			}
		}
		checkOpEncoding(t, op)
		kind := KindNone + 1 + Kind(rnd.IntN(int(KindEnd)-1))
		r := NewResult(kind, OK)
		randomize(rnd, reflect.ValueOf(r).Elem())
		checkResultEncoding(t, kind, r)
		if t.Failed() {
			return
		}
	}
}

// randomize sets v and everything below it.
func randomize(rnd *rand.Rand, v reflect.Value) {
	near := func() int64 { // the limit of some number format, or close to it
		return (int64(1)<<rnd.IntN(64) + int64(rnd.IntN(3)) - 1) * int64(1-2*rnd.IntN(2))
	}
	switch v.Kind() {
	case reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		v.SetUint(uint64(near()) << (64 - v.Type().Bits()) >> (64 - v.Type().Bits()))
	case reflect.Int64:
		v.SetInt(near())
	case reflect.Bool:
		v.SetBool(rnd.IntN(2) == 0)
	case reflect.String:
		v.SetString(strings.Repeat("s", rnd.IntN(40)))
	case reflect.Pointer:
		if rnd.IntN(4) > 0 {
			v.Set(reflect.New(v.Type().Elem()))
			randomize(rnd, v.Elem())
		}
	case reflect.Struct:
		for i := range v.NumField() {
			randomize(rnd, v.Field(i))
		}
	case reflect.Slice:
		if rnd.IntN(4) > 0 {
			v.Set(reflect.MakeSlice(v.Type(), rnd.IntN(20), 20))
		}
		fallthrough
	case reflect.Array:
		for i := range v.Len() {
			randomize(rnd, v.Index(i))
		}
	default:
		panic(v.Kind())
	}
}

func TestWriteDataAliasesItsEncoding(t *testing.T) {
	b := EncodeOp(&Op{Args: &Write{Data: bytes.Repeat([]byte{1}, 1000)}})
	op, err := DecodeOp(b)
	if err != nil {
		t.Fatal(err)
	}
	b[len(b)-1] = 9
	if data := op.Args.(*Write).Data; data[999] != 9 {
		t.Error("the data was copied")
	}
}

func TestDecodeOpRefuses(t *testing.T) {
	long := strings.Repeat("n", NameMax+1)
	many := make([]uint32, GroupsMax+1)
	for name, c := range map[string]struct {
		op   *Op
		want Status
	}{
		"long name":           {&Op{Args: &Lookup{Name: long}}, ENAMETOOLONG},
		"empty name":          {&Op{Args: &Remove{}}, EACCES},
		"slash":               {&Op{Args: &Mkdir{Name: "a/b"}}, EACCES},
		"NUL":                 {&Op{Args: &Create{Name: "a\x00"}}, EACCES},
		"second rename name":  {&Op{Args: &Rename{FromName: "a", ToName: long}}, ENAMETOOLONG},
		"long target":         {&Op{Args: &Symlink{Name: "a", Target: strings.Repeat("t", PathMax+1)}}, ENAMETOOLONG},
		"empty target":        {&Op{Args: &Symlink{Name: "a"}}, EINVAL},
		"long path":           {&Op{Args: &Resolve{Path: strings.Repeat("t", PathMax+1)}}, ENAMETOOLONG},
		"large read":          {&Op{Args: &Read{Count: IOMax + 1}}, EINVAL},
		"large write":         {&Op{Args: &Write{Data: make([]byte, IOMax+1)}}, EINVAL},
		"larger write":        {&Op{Args: &Write{Data: make([]byte, OpMax)}}, EBADOP},
		"many groups":         {&Op{Cred: Cred{GIDs: many}, Args: &GetAttr{}}, EBADOP},
		"many looked up":      {&Op{Cred: Cred{GIDs: make([]uint32, LookedUpMax+1), LookedUp: true}, Args: &GetAttr{}}, EBADOP},
		"many claimed":        {&Op{Cred: Cred{Claimed: many, LookedUp: true}, Args: &GetAttr{}}, EBADOP},
		"invalid list":        {&Op{Args: &Create{Name: "a", Set: SetAttrs{ACL: new(sampleACL[1:])}}}, EINVAL},
		"invalid default":     {&Op{Args: &Mknod{Name: "a", Set: SetAttrs{DefaultACL: new(sampleACL[1:])}}}, EINVAL},
		"long machine":        {&Op{Machine: long, Args: &GetAttr{}}, EBADOP},
		"unknown create mode": {&Op{Args: &Create{Name: "a", How: 3}}, EBADOP},
		"long lock owner":     {&Op{Args: &Unlock{Owner: LockOwner{OH: strings.Repeat("o", lockOwnerMax+1)}}}, EBADOP},
		"long lock client":    {&Op{Args: &LockRelease{Client: LockClient{Name: long}}}, EBADOP},
		"long via":            {&Op{Args: &LockTest{Owner: LockOwner{Client: LockClient{Via: long}}}}, EBADOP},
		"long front end":      {&Op{Args: &Lock{Front: long}}, EBADOP},
		"long server":         {&Op{Args: &Lock{Server: long}}, EBADOP},
		"long front end asks": {&Op{Args: &LockGrants{Front: long}}, EBADOP},
		"unknown answer":      {&Op{Args: &LockAnswer{Answer: GrantUndelivered + 1}}, EBADOP},
		"many to renew":       {&Op{Args: &LockRenew{Clients: make([]uint64, LockListMax+1)}}, EBADOP},
		"unknown share bit":   {&Op{Args: &Share{Access: 4}}, EBADOP},
		"unknown deny bit":    {&Op{Args: &Share{Deny: 4}}, EBADOP},
		"unknown time source": {&Op{Args: &SetAttr{Set: SetAttrs{Atime: SetTime{How: 3}}}}, EBADOP},
	} {
		_, err := DecodeOp(EncodeOp(c.op))
		var oe *OpError
		if !errors.As(err, &oe) {
			t.Errorf("%s: error %v, want an *OpError", name, err)
		} else if oe.Status != c.want {
			t.Errorf("%s: status %d (%v), want %d", name, oe.Status, oe, c.want)
		}
	}
	good := EncodeOp(&Op{Args: &Lookup{Name: "n"}})
	for name, b := range map[string][]byte{
		"nothing":      {},
		"not an array": {0x01, 0x02},
		"trailing":     append(bytes.Clone(good), 0),
		"cut":          good[:len(good)-1],
		"cut groups":   appendGroups(nil, many)[:9],
		"only groups":  appendGroups(nil, many),
		"groups twice": append(appendGroups(appendGroups(nil, many), many), good...),
		"empty rights": plainMsgpack(t, &plainOpWithRights{envelope{Kind: KindSetAttr}, rights{}, &SetAttr{}}),
		"stray rights": plainMsgpack(t, &plainOpWithRights{envelope{Kind: KindGetAttr}, rights{Umask: 1}, &GetAttr{}}),
		"kind 0":       {arrayOf2, 0x95, 0, 0x93, 0, 0, 0xc0, 0xa0, 0, 0, 0x90},
		"kind 255":     {arrayOf2, 0x95, 0xcc, 255, 0x93, 0, 0, 0xc0, 0xa0, 0, 0, 0x90},
	} {
		if _, err := DecodeOp(b); err == nil {
			t.Errorf("%s: decoded", name)
		}
	}
}

// TestNumbersThatDoNotFitAreRefused puts 2^32 into 32-bit fields.
func TestNumbersThatDoNotFitAreRefused(t *testing.T) {
	big := []byte{0xcf, 0, 0, 0, 1, 0, 0, 0, 0}
	b := EncodeOp(&Op{Cred: Cred{UID: 77}, Args: &Access{Object: Handle{1, 2}, Mask: 88}})
	for _, small := range []byte{77, 88} {
		i := bytes.IndexByte(b, small)
		if op, err := DecodeOp(slices.Replace(bytes.Clone(b), i, i+1, big...)); err == nil {
			t.Errorf("decoded as %+v", op)
		}
	}
	r := EncodeResult(&WriteResult{Count: 99})
	i := bytes.IndexByte(r, 99)
	if got, err := DecodeResult(KindWrite, slices.Replace(r, i, i+1, big...)); err == nil {
		t.Errorf("decoded as %+v", got)
	}
}

func TestCodecIsSafeForConcurrentUse(t *testing.T) {
	tier.Slow(t)
	var wg sync.WaitGroup
	for range 8 {
		wg.Go(func() {
			for range 50 {
				for _, op := range sampleOps() {
					got, err := DecodeOp(EncodeOp(op))
					if err != nil || !reflect.DeepEqual(op, got) {
						t.Errorf("%T: %v, %v", op.Args, got, err)
						return
					}
				}
			}
		})
	}
	wg.Wait()
}

func FuzzDecodeOp(f *testing.F) {
	for _, op := range sampleOps() {
		f.Add(EncodeOp(op))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		op, err := DecodeOp(b)
		if err != nil {
			return
		}
		checkOpEncoding(t, op)
		canonical := EncodeOp(op)
		again, err := DecodeOp(canonical)
		if err != nil {
			t.Fatalf("own encoding refused: %v\n%s", err, hex.Dump(canonical))
		}
		if !bytes.Equal(EncodeOp(again), canonical) {
			t.Fatalf("encoding is not a fixed point:\n%s", hex.Dump(canonical))
		}
		// go-msgpack must decode whatever the hand-written decoders accept, with the same result.
		want := decodePlain(t, op.Args.Kind(), b)
		if d := cmp.Diff(want, &plainOp{envelope{op.Args.Kind(), op.Cred, op.Machine, op.Caller, op.XID}, op.Args}); d != "" {
			t.Fatalf("-go-msgpack +ours:\n%s", d)
		}
	})
}

func FuzzDecodeResult(f *testing.F) {
	samples := sampleResults()
	for k := KindNone + 1; k < KindEnd; k++ {
		f.Add(uint8(k), EncodeResult(samples[k]))
	}
	f.Fuzz(func(t *testing.T, k uint8, b []byte) {
		kind := Kind(k)
		r, err := DecodeResult(kind, b)
		if err != nil {
			return
		}
		checkResultEncoding(t, kind, r)
		canonical := EncodeResult(r)
		again, err := DecodeResult(kind, canonical)
		if err != nil {
			t.Fatalf("own encoding refused: %v\n%s", err, hex.Dump(canonical))
		}
		if !bytes.Equal(EncodeResult(again), canonical) {
			t.Fatalf("encoding is not a fixed point:\n%s", hex.Dump(canonical))
		}
		want := NewResult(kind, OK)
		if err := codec.NewDecoderBytes(b, newMsgpack()).Decode(want); err != nil {
			t.Fatalf("go-msgpack refuses it: %v", err)
		}
		if d := cmp.Diff(want, r); d != "" {
			t.Fatalf("-go-msgpack +ours:\n%s", d)
		}
	})
}

var sampleConfiguration = Configuration{
	MaxBytes: 1 << 32, MaxInodes: 1000, Members: []Member{{ID: 102, Name: "operator", Backup: true, Operator: true, Key: []byte("key"), Number: 1}}, Protocol: [32]byte{9},
}
