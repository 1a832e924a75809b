package billyfs

import (
	"errors"
	"io"
	"io/fs"
	"syscall"
	"testing"
	"testing/fstest"

	"github.com/go-git/go-billy/v5"
	"github.com/go-git/go-billy/v5/util"

	"bfsd/internal/test/kit"
)

func TestTheBoundaryOfAMissingChrootCounts(t *testing.T) {
	f := empty(t)
	sub := must(f.Chroot("sub"))
	expectBoundary(t, second(sub.Open("../x")))
	expectBoundary(t, second(sub.Create("../x")))
	expect(t, second(f.Stat("sub")), fs.ErrNotExist)
}

func TestRemoveAllOfAChrootSucceeds(t *testing.T) {
	f := empty(t)
	sub := must(f.Chroot("sub"))
	kit.Must(t, util.WriteFile(sub, "x", nil, 0o666))
	kit.Must(t, util.RemoveAll(sub, "."))
	expect(t, second(f.Stat("sub")), fs.ErrNotExist)
}

func TestOpeningAFileAsADirectoryFails(t *testing.T) {
	f := empty(t)
	kit.Must(t, util.WriteFile(f, "x", nil, 0o666))
	expect(t, second(f.OpenFile("x", syscall.O_DIRECTORY, 0)), syscall.ENOTDIR)
	expect(t, second(f.OpenFile("new", syscall.O_DIRECTORY|syscall.O_CREAT, 0)), fs.ErrInvalid)
	must(f.OpenFile(".", syscall.O_DIRECTORY, 0))
}

func TestAskingForTheOffsetDoesNotRestartAListing(t *testing.T) {
	f := empty(t)
	kit.Must(t, f.MkdirAll("a", 0o777), f.MkdirAll("b", 0o777))
	dir := must(f.Standard().Open(".")).(*file)
	kit.Must(t, second(dir.ReadDir(1)), second(dir.Seek(0, io.SeekCurrent)))
	if rest := must(dir.ReadDir(-1)); len(rest) != 1 {
		t.Errorf("after a come %v", rest)
	}
}

func TestLinksInASubMeanWhatTheyMeanInItsParent(t *testing.T) {
	f := empty(t)
	for _, name := range []string{"www/site/v2/page", "www/site/etc/page", "www/page", "etc/page"} {
		kit.Must(t, util.WriteFile(f, name, []byte(name), 0o666))
	}
	kit.Must(t, f.Symlink("/www/site", "alias"), f.Symlink("/etc", "www/out"))
	www := must(fs.Sub(f.Standard(), "www"))
	expect(t, second(must(fs.Sub(www, "out")).Open("page")), billy.ErrCrossedBoundary)
	sites := []fs.FS{must(fs.Sub(f.Standard(), "www/site")), must(fs.Sub(f.Standard(), "alias")), must(fs.Sub(www, "site"))}
	for _, c := range []struct {
		target, name string
		want         error
	}{
		{"/www/site/v2/page", "link", nil},
		{"/www/site/v2/", "link/page", nil},
		{"/www/site", "link/link/v2/page", nil},
		{"/alias/v2", "link/page", nil},
		{"../site/v2", "link/page", nil},
		{"/www/site/missing", "link", fs.ErrNotExist},
		{"/v2/page", "link", billy.ErrCrossedBoundary},
		{"/etc/page", "link", billy.ErrCrossedBoundary},
		{"/etc/page/below", "link", billy.ErrCrossedBoundary},
		{"/www/site/../page", "link", billy.ErrCrossedBoundary},
		{"/", "link", billy.ErrCrossedBoundary},
		{"..", "link/site/v2/page", billy.ErrCrossedBoundary},
	} {
		kit.Must(t, f.Symlink(c.target, "www/site/link"))
		for i, site := range sites {
			got, err := fs.ReadFile(site, c.name)
			if !errors.Is(err, c.want) || (err == nil && string(got) != "www/site/v2/page") {
				t.Errorf("Sub %d, %+v: read %q, %v", i, c, got, err)
			}
		}
		kit.Must(t, f.Remove("www/site/link"))
	}
}

func TestNoLinkLeadsOutOfASub(t *testing.T) {
	f := empty(t)
	kit.Must(t, util.WriteFile(f, "secret", nil, 0o666), util.WriteFile(f, "site/d/x", nil, 0o666), f.Symlink("d/x", "site/inner"))
	site := must(fs.Sub(f.Standard(), "site"))
	kit.Must(t, fstest.TestFS(site, "d/x", "inner"), f.Symlink("../secret", "site/up"), f.Symlink("/secret", "site/absolute"))
	expect(t, second(site.Open("up")), billy.ErrCrossedBoundary)
	expect(t, second(site.Open("absolute")), billy.ErrCrossedBoundary)
	expect(t, second(site.(fs.SubFS).Sub("..")), fs.ErrInvalid)
}
