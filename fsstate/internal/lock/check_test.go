package lock

import (
	"fmt"
	"strings"
	"testing"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/inodes"
	"bfsd/fsstate/internal/layout"
	"bfsd/internal/base/tree"
)

// TestCheckFindsInTheLockTable corrupts a sound table in every way that Check detects.
func TestCheckFindsInTheLockTable(t *testing.T) {
	spoilAt := func(k tree.Key, edit func(b []byte) []byte) func(*Table) {
		return func(table *Table) {
			b, ok := table.tree.Get(k)
			if !ok {
				t.Fatalf("no pair at %x", k.Append(nil))
			}
			table.tree.Put(k, edit(append([]byte(nil), b...)))
		}
	}
	last := func(b []byte) []byte { b[len(b)-1]++; return b }
	drop := func(k tree.Key) func(*Table) { return func(table *Table) { table.tree.Delete(k) } }
	const ino = 2
	for name, c := range map[string]struct {
		spoil func(*Table)
		want  string
	}{
		"record counter":      {spoilAt(lockTotalsKey(), last), "counts 5 records, there are 4"},
		"next id":             {spoilAt(lockTotalsKey(), func(b []byte) []byte { clear(b[8:16]); return b }), "is malformed"},
		"client's counter":    {spoilAt(lockClientKey(1), func(b []byte) []byte { b[19]++; return b }), "client 1 counts 3 records, there are 2"},
		"client's record":     {spoilAt(lockClientKey(1), func(b []byte) []byte { return b[:10] }), "client 1 is malformed"},
		"client gone":         {drop(lockClientKey(1)), "client 1 is missing, but has 2 records"},
		"name gone":           {drop(lockNameKey("192.0.2.1", &fsop.LockClient{Name: "1"})), "cannot be found by its name"},
		"stray name":          {func(table *Table) { table.tree.Put(tree.Key{Hi: lockNames, Lo: 5}, make([]byte, 8)) }, "invalid list of clients"},
		"index":               {spoilAt(IndexKey(1, ino), last), "records of client 1 on file 2, there are 2"},
		"index gone":          {drop(IndexKey(1, ino)), "the index lacks 1"},
		"lock's range":        {spoilAt(lockFileKey(ino, lockHeld, 1), func(b []byte) []byte { b[13] = 0x70; return b }), "is malformed"},
		"locks that conflict": {spoilAt(lockFileKey(ino, lockHeld, 1), func(b []byte) []byte { b[28] = 25; return b }), "on file 2 conflict"},
		"shares that conflict": {func(table *Table) {
			h := shareLock{owner: lockOwner{client: 1, oh: "x"}, access: fsop.ShareWrite}
			(&locking{Table: table}).addRecord(ino, 1, lockShared, h.append)
		}, "reservations 4 and 5 on file 2 conflict"},
		"waiting for nothing": {func(table *Table) { (&locking{Table: table}).dropRecord(ino, 1, lockHeld, 1) }, "waits for nothing"},
		"unlisted request":    {drop(lockFrontKey(lockWaits, ownFront(fsop.LocalFrontEnd, "front"), 3)), "1 requests are under no front end"},
		"front end's entry":   {spoilAt(lockFrontKey(lockWaits, ownFront(fsop.LocalFrontEnd, "front"), 3), last), "has no request"},
		"on a directory": {func(table *Table) {
			h := heldLock{owner: lockOwner{client: 1}}
			(&locking{Table: table}).addRecord(layout.RootIno, 1, lockHeld, h.append)
		}, "a record on inode 1, which is not a file"},
		"unknown kind": {func(table *Table) { (&locking{Table: table}).addRecord(ino, 1, 3<<62, (&heldLock{}).append) }, "is malformed"},
		"elsewhere":    {func(table *Table) { table.tree.Put(tree.Key{Hi: lockPolls + 1, Lo: 5}, nil) }, "where none belongs"},
	} {
		table, found := soundTable(ino), ""
		report := func(format string, args ...any) { found += fmt.Sprintf(format+"; ", args...) }
		if Check(table.view(), report); found != "" {
			t.Fatal(found)
		}
		c.spoil(table)
		if Check(table.view(), report); !strings.Contains(found, c.want) {
			t.Errorf("%s: found %v, want %q", name, found, c.want)
		}
	}
}

// soundTable has two locks of one client on a file, and a request and a reservation of another.
func soundTable(ino uint64) *Table {
	pairs, state := tree.New(), &inodes.State{Super: layout.Super{FeatureLevel: fsop.LevelFirst, Last: 1}}
	file := inodes.Inode{Ino: ino, Type: fsop.TypeRegular, Nlink: 1}
	inodes.NewTable(pairs, state, new(layout.Effects), nil).Put(&file)
	table := NewTable(layout.PartOf(pairs, "lock"), state)
	op := &fsop.Op{Machine: "192.0.2.1"}
	a := fsop.Lock{Object: file.Handle(), Exclusive: true, Block: true, Front: "front"}
	for i, offset := range []uint64{0, 20, 5} {
		a.Owner.Client.Name, a.Range = fmt.Sprint(1+i/2), fsop.LockRange{Offset: offset, Length: 10}
		table.Lock(fsop.LocalFrontEnd, op, &a, 1)
	}
	table.Share(fsop.LocalFrontEnd, op, &fsop.Share{Object: a.Object, Owner: a.Owner, Deny: fsop.ShareWrite}, 1)
	return table
}
