package layout

import (
	"os"
	"testing"

	"bfsd/internal/base/tree"
)

func TestEachRangeOfKeysHasOneOwner(t *testing.T) {
	for i, r := range Ranges {
		if _, err := os.Stat("../" + r.Owner + "/doc.go"); err != nil {
			t.Errorf("the owner of %+v is no package: %v", r, err)
		}
		if r.First > r.Last || i > 0 && r.First <= Ranges[i-1].Last {
			t.Errorf("%+v is empty, or does not follow the range before it", r)
		}
	}
}

func TestAPartChangesNoForeignKey(t *testing.T) {
	pairs, file, own := tree.New(), InodeKey(RootIno), tree.Key{Hi: LockTag}
	pairs.Put(file, []byte("inode"))
	part, restore := PartOf(pairs, "lock"), RestorePart(pairs)
	part.Put(own, []byte("lock"))
	before := pairs.Root()
	for name, change := range map[string]func(){
		"Put":         func() { part.Put(file, []byte("other")) },
		"Delete":      func() { part.Delete(file) },
		"DeleteRange": func() { part.DeleteRange(own, tree.Key{Hi: QuotaTag}) },
		"PutLong":     func() { part.PutLong(file, own, nil) },
		"a snapshot":  func() { restore.Put(tree.Key{Hi: SnapshotTag, Lo: 1}, []byte("layer")) },
	} {
		t.Run(name, func(t *testing.T) {
			defer func() {
				if recover() == nil || pairs.Root() != before {
					t.Error("the change was not stopped")
				}
			}()
			change()
		})
	}
}

// With such a part, any table could change a file behind its snapshots and quotas.
func TestNoPartHasTheKeysOfFiles(t *testing.T) {
	defer func() {
		if recover() == nil {
			t.Error("a part has changed an inode")
		}
	}()
	part := PartOf(tree.New(), "inodes")
	part.Put(InodeKey(RootIno), []byte("inode"))
}
