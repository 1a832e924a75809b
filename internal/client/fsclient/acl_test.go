package fsclient_test

import (
	"fmt"
	"testing"

	"bfsd/fsstate"
	"bfsd/internal/core/fsop"
	"bfsd/internal/test/tier"
	"bfsd/internal/test/world"
)

// aclFor returns a list that grants everything to so many groups from one on, and nothing to others.
func aclFor(first, groups uint32) *fsop.ACL {
	entries := []fsop.ACLEntry{{Tag: fsop.ACLOwner}, {Tag: fsop.ACLOwningGroup}, {Tag: fsop.ACLMask}, {Tag: fsop.ACLOther}}
	for i := range groups {
		entries = append(entries, fsop.ACLEntry{Tag: fsop.ACLGroup, ID: first + i, Perm: 7})
	}
	return new(fsop.NewACL(entries...).WithMode(0o770))
}

// By NFS 3, ls -l asks for the lists of each file.
func TestTheListsOfALargeListingComeInOneCall(t *testing.T) {
	tier.Slow(t)
	undisturbed(t, func(t *testing.T, w *world.World) {
		const files = fsop.ObserveMax / (2*fsop.ACLMax*fsop.ACLEntryLen + fsop.NameMax)
		ctx, writer, reader := w.Context(), follower(w, "a"), follower(w, "b")
		root := call[*fsstate.LookupResult](ctx, t, writer, &fsstate.Resolve{Path: "/"}).Object
		for i := range uint32(files) {
			l := aclFor(i, fsop.ACLMax-4)
			call[fsstate.Result](ctx, t, writer, &fsstate.Mkdir{Dir: root, Name: fmt.Sprintf("%*d", fsop.NameMax, i), Set: fsstate.SetAttrs{ACL: l, DefaultACL: l}})
		}
		w.AwaitEqual()
		follows(ctx, t, reader, root)
		answered := reader.Stats().Answered
		entries := call[*fsstate.ReadDirResult](ctx, t, reader, &fsstate.ReadDir{Dir: root, Plus: true}).Entries[2:]
		if len(entries) != files || reader.Stats().Answered != answered {
			t.Fatalf("%d entries, want %d, which are too many for one Observe", len(entries), files)
		}
		sent := reader.Sent()
		for _, e := range entries {
			r := call[*fsop.GetACLResult](ctx, t, reader, &fsop.GetACL{Object: fsstate.Handle{Ino: e.Ino, Gen: e.Gen}})
			if fmt.Sprintf("%*d", fsop.NameMax, firstGroup(r.ACLs.Access)) != e.Name || r.ACLs.Default != r.ACLs.Access {
				t.Fatalf("%s has the lists %q", e.Name, r.ACLs)
			}
		}
		if more := reader.Sent() - sent; more > 1 {
			t.Errorf("the replicas got %d calls", more)
		}
		changed := fsstate.Handle{Ino: entries[0].Ino, Gen: entries[0].Gen}
		call[fsstate.Result](ctx, t, writer, &fsstate.SetAttr{Object: changed, Set: fsstate.SetAttrs{ACL: aclFor(9999, 1)}})
		if got := call[*fsop.GetACLResult](ctx, t, reader, &fsop.GetACL{Object: changed}).ACLs.Access; got != *aclFor(9999, 1) {
			t.Errorf("after another gateway's change the list is %q", got)
		}
	})
}

// firstGroup returns the first named group of a list, or 0.
func firstGroup(l fsop.ACL) uint32 {
	for e := range l.All() {
		if e.Tag == fsop.ACLGroup {
			return e.ID
		}
	}
	return 0
}

func TestARightOfALookedUpGroupEndsAtOnceAtAllGateways(t *testing.T) {
	tier.Slow(t)
	undisturbed(t, func(t *testing.T, w *world.World) {
		const team = 3000
		ctx, a, b := w.Context(), follower(w, "a"), follower(w, "b")
		member := fsstate.Cred{UID: 7, GID: 7, GIDs: append(make([]uint32, fsop.LookedUpMax-1), team), LookedUp: true}
		gets := func(f invoker, want fsstate.Status, args fsstate.Args) {
			t.Helper()
			if r, _, err := f.Invoke(ctx, &fsstate.Op{Cred: member, Args: args}); err != nil || r.Code() != want {
				t.Fatalf("%T: %+v, %v; want status %d", args, r, err, want)
			}
		}
		root := call[*fsstate.LookupResult](ctx, t, a, &fsstate.Resolve{Path: "/"}).Object
		set := fsstate.SetAttrs{ACL: aclFor(team, 1)}
		dir := call[*fsstate.CreateResult](ctx, t, a, &fsstate.Mkdir{Dir: root, Name: "d", Set: set}).Object
		file := call[*fsstate.CreateResult](ctx, t, a, &fsstate.Create{Dir: dir, Name: "f", Set: set}).Object
		gets(a, fsstate.OK, &fsstate.Write{Object: file, Data: make([]byte, fsstate.IOMax)})
		lookup := &fsstate.Lookup{Dir: dir, Name: "f"}
		for before := [...]uint64{a.Stats().Answered, b.Stats().Answered}; a.Stats().Answered == before[0] || b.Stats().Answered == before[1]; {
			gets(a, fsstate.OK, lookup)
			gets(b, fsstate.OK, lookup)
		}
		call[fsstate.Result](ctx, t, a, &fsstate.SetAttr{Object: dir, Set: fsstate.SetAttrs{ACL: aclFor(team+1, 1)}})
		gets(b, fsstate.EACCES, lookup)
		gets(a, fsstate.EACCES, lookup)
	})
}
