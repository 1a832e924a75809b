package crashdisk

import (
	"errors"
	"os"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// A power cut beside any operation ends. vfs.MemFS alone deadlocks here.
func TestADiskIsCopiedWhileFilesAreRenamedAndLinked(t *testing.T) {
	const rounds = 20_000
	d := New()
	f, err := d.Create("a", vfs.WriteCategoryUnspecified)
	if err != nil {
		t.Fatal(err)
	}
	f.Close()
	use := []func() error{
		func() error {
			f, err := d.ReuseForWrite("a", "a", vfs.WriteCategoryUnspecified)
			if err != nil {
				return err
			}
			return f.Close()
		},
		func() error {
			if err := d.Link("b", "c"); err != nil {
				return err
			}
			return d.Remove("c")
		},
		func() error {
			l, err := d.Lock("lock")
			if err != nil {
				return err
			}
			return l.Close()
		},
	}
	if f, err = d.Create("b", vfs.WriteCategoryUnspecified); err != nil {
		t.Fatal(err)
	}
	f.Close()
	var all sync.WaitGroup
	for _, op := range use {
		all.Go(func() {
			for range rounds {
				if err := op(); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	all.Go(func() {
		for range rounds {
			d.CrashClone(vfs.CrashCloneCfg{})
		}
	})
	all.Wait()
}

func TestARenameReplacesNoDirectory(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, fs := range []vfs.FS{vfs.Default, New()} {
		for _, dir := range []string{"a", "b/c"} {
			if err := fs.MkdirAll(dir, 0o700); err != nil {
				t.Fatal(err)
			}
		}
		if err := fs.Rename("a", "b"); !errors.Is(err, os.ErrExist) {
			t.Errorf("%T: the rename ends with %v", fs, err)
		}
	}
}
