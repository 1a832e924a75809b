package files

import (
	"archive/tar"
	"bytes"
	"errors"
	"io"
	"io/fs"
	"maps"
	"runtime"
	"syscall"
	"testing"

	"github.com/go-git/go-billy/v5"
	"github.com/go-git/go-billy/v5/util"

	"bfsd/internal/test/kit"
	"bfsd/internal/test/world"
)

// A server acts for its users, and names only their ids.
func TestTheZeroFieldsOfAUserGiveNothingAway(t *testing.T) {
	simulate(t, nil, func(t *testing.T, w *world.World) {
		c := open(w, options(w, "one"))
		root := c.Billy(t.Context(), User{})
		w.Must(c.Billy(t.Context(), User{Umask: 0o002, GID: 100}).MkdirAll("home", 0o777))
		w.Must(util.WriteFile(c.Billy(t.Context(), User{UID: 1001, GID: 100}), "home/ann/.ssh/authorized_keys", []byte("ann"), 0o600))
		expect(t, c.Billy(t.Context(), User{UID: 1002, GID: 1002}).Remove("home/ann/.ssh/authorized_keys"), fs.ErrPermission)

		w.Must(util.WriteFile(root, "private", []byte("secret"), 0o640))
		expect(t, second(fs.ReadFile(c.FS(t.Context(), User{UID: 1002}), "private")), fs.ErrPermission)

		w.Must(root.(billy.Change).Chmod("home", 0o777))
		for name, test := range map[string]struct {
			user User
			gid  uint32
			mode fs.FileMode
		}{
			"root":         {User{}, 0, 0o755},
			"only an id":   {User{UID: 1}, 65534, 0o755},
			"root's group": {User{UID: 1, RootGroup: true}, 0, 0o755},
			"no umask":     {User{UID: 1, NoUmask: true}, 65534, 0o777},
			"all fields":   {User{UID: 1, GID: 2, Umask: 0o077, RootGroup: true, NoUmask: true}, 2, 0o700},
		} {
			w.Must(c.Billy(t.Context(), test.user).MkdirAll("home/"+name, 0o777))
			info := must(root.Stat("home/" + name))
			if gid := info.Sys().(*syscall.Stat_t).Gid; gid != test.gid || info.Mode().Perm() != test.mode {
				t.Errorf("%s: a new directory has group %d and mode %v", name, gid, info.Mode())
			}
		}
	})
}

func TestCurrentUserKeepsAUmaskAndAGroupOfZero(t *testing.T) {
	defer syscall.Umask(syscall.Umask(0))
	if got := CurrentUser().umask(); got != 0 && runtime.GOOS == "linux" { // no other system tells it
		t.Errorf("the umask is %o", got)
	}
	if got := processUser(1001, 0, 0o022).cred().GID; got != 0 {
		t.Errorf("a process in root's group, as on OpenShift, has group %d", got)
	}
	other := processUser(0, 0, 0o022)
	other.UID = 1001
	if other.cred().GID == 0 {
		t.Error("root's User with another UID stays in root's group")
	}
}

// Root unpacks the archive, so a set-user-id program without its owner would become root's.
func TestAnArchiveKeepsTheOwners(t *testing.T) {
	simulate(t, nil, func(t *testing.T, w *world.World) {
		c := open(w, options(w, "one"))
		w.Must(c.Billy(t.Context(), User{NoUmask: true}).MkdirAll("home", 0o777))
		ann := c.Billy(t.Context(), User{UID: 1000, GID: 100, Umask: 0o027})
		kit.Must(t, util.WriteFile(ann, "home/ann/game", []byte("program"), 0o750|fs.ModeSetuid), ann.Symlink("game", "home/ann/link"))
		var archive bytes.Buffer
		packer := tar.NewWriter(&archive)
		kit.Must(t, packer.AddFS(must(fs.Sub(c.FS(t.Context(), User{}), "home"))), packer.Close())
		got := map[string][2]int{}
		for r := tar.NewReader(&archive); ; {
			h, err := r.Next()
			if errors.Is(err, io.EOF) {
				break
			}
			w.Must(err)
			got[h.Name] = [2]int{h.Uid, h.Gid}
		}
		if want := map[string][2]int{"ann/": {1000, 100}, "ann/game": {1000, 100}, "ann/link": {1000, 100}}; !maps.Equal(got, want) {
			t.Errorf("the archive has the owners %v", got)
		}
	})
}
