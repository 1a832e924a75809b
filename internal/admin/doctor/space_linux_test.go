package doctor

import (
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"bfsd/internal/test/prereq"
)

func TestAFullDiskIsNotCalledBroken(t *testing.T) {
	prereq.Root(t)
	for _, tt := range []struct {
		below, options string
		severity       Severity
		what           string
	}{
		{"", "size=2g,nr_inodes=1", Wrong, "has 0 inodes left"},
		{"", "size=2g,nr_inodes=101", Warning, "has 100 inodes left"},
		{"", "size=2g,nr_inodes=0", Fine, "has 2.0 GiB left"},
		{"store", "size=2g,nr_inodes=1", Wrong, "store has 0 inodes left"},
		{"store", "size=1m", Wrong, "store has 1.0 MiB left"},
	} {
		p := newPatient(t)
		p.x.machine = thisMachine()
		dir := filepath.Join(p.dir(0), tt.below)
		p.must(os.MkdirAll(dir, 0o700))
		if err := unix.Mount("small", dir, "tmpfs", 0, tt.options); err != nil {
			prereq.Skip(t, "a privileged container", err)
		}
		p.x.disk(p.dir(0))
		p.must(unix.Unmount(dir, 0))
		if !p.found(tt.severity, "disk", tt.what) {
			t.Errorf("%s: want %q, found %s", tt.options, tt.what, p.text())
		}
		p.expectNoAdvice("Replace it")
	}
}
