package e2e

import (
	"fmt"
	"path/filepath"
	"testing"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/tier"
)

// A tree is copied through a kernel mount, backed up while another is being copied, and restored as a new cluster.
// Mounted beside the first, that shows the same files, modes, owners, links and times.
func TestAKernelMountOfABackupShowsTheSameTree(t *testing.T) {
	tier.Long(t)
	takeTurn(t)
	s := harness.NewSite(t)
	dir, fresh, archive := t.TempDir(), filepath.Join(t.TempDir(), "new"), filepath.Join(t.TempDir(), "backup.tar")
	harness.StartUp(s, dir)
	g := s.Guest()
	mnt := s.Mount(g, harness.Port)
	src := goSource(t)
	harness.RunScript(t, g, fmt.Sprintf(`cp -a %s/net/http %s/
		cd %s/http
		chown -R 1234:5678 cgi; chmod 4711 cgi/child.go; ln cgi/child.go hard; ln -s cgi/none soft; mkfifo fifo; mknod null c 1 3
		touch -d '1999-12-31 23:59:59.123456789' cgi/host.go; truncate -s 3G sparse; sync`, src, mnt, mnt))
	work := startCopies(s, g, mnt, "errors", "copy", rest())
	s.Run("backup", "create", "--config", filepath.Join(dir, "cluster.toml"), "--output", archive)
	work.stop()
	s.Run(append([]string{"backup", "restore", archive, "--trust", filepath.Join(dir, "cluster.toml")}, s.Placement(fresh)...)...)
	const port = harness.Port + 1000
	harness.StartUp(s, fresh, "--nfs", s.Addr(port), "--status", s.Addr(port+49))
	other := s.Mount(g, port)
	harness.RunScript(t, g, fmt.Sprintf(`before=%s; after=%s
		list() { (cd $1/http && find . -printf '%%p %%y %%m %%U %%G %%n %%s %%b %%T@ %%l\n' | sort) > $1/list; }
		list $before; list $after; test $(wc -l < $before/list) -gt 100; diff $before/list $after/list
		diff -r --no-dereference -x sparse -x fifo -x null $before/http $after/http
		test $after/http/hard -ef $after/http/cgi/child.go
		echo life > $after/http/new`, mnt, other))
	s.AwaitEqualRoots(fresh)
}
