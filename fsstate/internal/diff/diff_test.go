package diff

import (
	"bytes"
	"fmt"
	"testing"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/inodes"
	"bfsd/fsstate/internal/layout"
	"bfsd/fsstate/internal/posix"
	"bfsd/internal/base/tree"
)

func TestADiffLooksOnlyAtWhatChanged(t *testing.T) {
	state := &inodes.State{Super: layout.Super{FeatureLevel: fsop.LevelNewest, NextIno: 2, BytesMax: 1 << 30, InodesMax: 1 << 30}}
	files, root := inodes.NewTable(tree.New(), state, new(layout.Effects), nil), fsop.Handle{Ino: layout.RootIno}
	files.Put(&inodes.Inode{Ino: root.Ino, Type: fsop.TypeDirectory, Nlink: 2, Parent: root.Ino})
	for i := range 3 * inspectedMax {
		posix.Create(files, &fsop.Cred{}, &fsop.Create{Dir: root, Name: fmt.Sprint(i)}, 1)
	}
	large, _, _ := files.View().Follow("/7")
	files.WritePages(&large, &fsop.Write{Data: bytes.Repeat([]byte("a"), 4*fsop.IOMax)}, nil, nil)
	files.TakeSnapshot(files.ChangeSnapshots(), "s", false)
	posix.Rename(files, &fsop.Cred{}, &fsop.Rename{FromDir: root, FromName: "7", ToDir: root, ToName: "large"}, 2)
	if r := Snapshots(files.View(), &fsop.DiffSnapshots{From: "s"}); !r.Done || len(r.Names) != 2 || len(r.Files) != 0 {
		t.Errorf("one operation gives %+v", r)
	}
}
