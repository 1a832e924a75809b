package mounted

import (
	"os"
	"path/filepath"
	"testing"
)

func TestAMountIsFoundByItsID(t *testing.T) {
	const mountinfo = `3 1 0:40 / /mnt/a\040b rw shared:5 - nfs old:/home rw,vers=3,mountvers=1
31 3 0:41 / /mnt/a\040b rw - nfs4 127.0.0.1:/ rw,vers=4.2,hard
32 1 0:42 / /mnt/smb rw - cifs //old/home rw,vers=3.1.1
`
	for id, want := range map[string]string{
		"3": "NFS 3 from old:/home", "31": "NFS 4.2 from 127.0.0.1:/", "32": "cifs, not an NFS mount", "": "unknown file system",
	} {
		if got := findMount(mountinfo, id).String(); got != want {
			t.Errorf("mount %q is %q, want %q", id, got, want)
		}
	}
}

func TestAPathMeansWhatItDoesToTheKernel(t *testing.T) {
	target := t.TempDir()
	t.Chdir(t.TempDir())
	if err := os.Symlink(target, "link"); err != nil {
		t.Fatal(err)
	}
	s, err := NewScratch("link/..", Prefix)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(filepath.Join(target, "..", filepath.Base(s.path))); err != nil {
		t.Errorf("%s is not beside %s: %v", s.path, target, err)
	}
}
