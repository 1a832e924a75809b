package e2e

import (
	"fmt"
	"strings"
	"testing"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/kernelclient"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
	"bfsd/nfs/nfs3"
)

// The export policy through a kernel mount.
func TestAKernelMountOfExports(t *testing.T) {
	tier.Long(t)
	takeTurn(t)
	for _, version := range []int{3, 4} {
		t.Run(fmt.Sprint("version ", version), func(t *testing.T) { mountExports(t, version) })
	}
}

func mountExports(t *testing.T, version int) {
	s := harness.NewSite(t)
	dir := t.TempDir()
	harness.StartUp(s, dir)
	c := s.Library(s.Addr(harness.Port))
	ctx := t.Context()
	root, err := c.Mount(ctx, "/")
	kit.Must(t, err)
	for name, mode := range map[string]uint32{"home": 0o1777, "pub": 0o777, "other": 0o777} {
		made, err := c.Mkdir(ctx, root, name, nfs3.Sattr{Mode: &mode})
		if err == nil {
			_, err = c.WriteFile(ctx, made.Object, "file", []byte("data\n"), 0o600)
		}
		if err == nil {
			_, err = c.WriteFile(ctx, made.Object, "second", []byte("data\n"), 0o600)
		}
		kit.Must(t, err)
	}
	g := s.Guest()
	const homeEntry, pubEntry = "[[export]]\npath = '/home'\nfront_ends = ['gateway']\n", "[[export]]\npath = '/pub'\nfront_ends = ['gateway']\n"
	s.ReplaceExports(dir, homeEntry+harness.Guests+"squash = 'root'\n"+pubEntry+fmt.Sprintf("read_only = true\nmachines = [%q]\n", g.Address()))
	if _, err := g.Mount(ctx, kernelclient.MountOptions{Server: s.Host(), Port: harness.Port, Version: 3}); err == nil { // version 4 has a pseudo root
		t.Error("the root was mounted, which is not exported")
	}
	at := func(export string) string {
		mnt, err := g.Mount(ctx, kernelclient.MountOptions{Server: s.Host(), Port: harness.Port, Version: version, Export: export})
		kit.Must(t, err)
		return mnt
	}
	home, pub := at("/home"), at("/pub")
	out := harness.RunScript(t, g, fmt.Sprintf(`
cat %[2]s/file
if touch %[2]s/new; then echo made a file in a read-only export; fi
if rm -f %[2]s/file; then echo removed a file from a read-only export; fi
if cat %[1]s/file; then echo read what is mode 0600 and belongs to root, though root is squashed; fi
echo made > %[1]s/made
stat -c '%%u %%g' %[1]s/made
ls -ld %[1]s/.. >/dev/null
mkdir %[1]s/d; mv %[1]s/made %[1]s/d/; cat %[1]s/d/made
`, home, pub))
	for _, want := range []string{
		"data\n", "touch: cannot touch '" + pub + "/new': Read-only file system", "rm: cannot remove '" + pub + "/file': Read-only file system",
		"cat: " + home + "/file: Permission denied", "\n65534 65534\nmade\n",
	} {
		if !strings.Contains(out, want) {
			t.Errorf("it printed\n%s\nand not\n%s", out, want)
		}
	}
	// Change it while it is mounted. The client caches the first file's attributes for a while.
	s.ReplaceExports(dir, homeEntry+harness.Guests+pubEntry+harness.Guests)
	harness.RunScript(t, g, fmt.Sprintf("echo now > %[2]s/new; cat %[1]s/second >/dev/null", home, pub))
	s.AwaitEqualRoots(dir)
}
