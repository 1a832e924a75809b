package fsservice

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"bfsd/fsstate"
	"bfsd/internal/test/simtime"
	"bfsd/internal/test/tier"
	"bfsd/replica/config"
)

// A replica's file of blocks is damaged while it is stopped. A bad sector costs its pages when they are needed, and the loss of the whole file
// a state transfer. Neither costs a vote.
func TestDamagedBlocksComeFromTheOthers(t *testing.T) {
	tier.Long(t)
	for name, c := range map[string]struct {
		damage    func(path string) error
		transfers bool
	}{
		"a sector": {damage: func(path string) error {
			b, err := os.ReadFile(path)
			if err != nil {
				return err
			}
			at := bytes.Index(b, bytes.Repeat([]byte{7, 1}, 2048))
			if at < 0 {
				return errors.New("no block has the eighth write")
			}
			clear(b[at:][:512])
			return os.WriteFile(path, b, 0o600)
		}},
		"the file": {damage: os.Remove, transfers: true},
	} {
		t.Run(name, func(t *testing.T) {
			simtime.Test(t, func(t *testing.T) {
				tunables := config.DefaultTunables()
				tunables.CheckpointInterval = 8
				g := tunedGroup(t, 8, tunables)
				g.memory = 1 << 20
				for i := range 3 {
					defer g.run(g.open(i, filepath.Join(t.TempDir(), "store"), g.genesis))()
				}
				dir, said := filepath.Join(t.TempDir(), "store"), make(news, 1000)
				g.log = said
				stop := g.run(g.open(3, dir, g.genesis))
				time.Sleep(5 * time.Second) // simulated: the replicas tell each other their rules, and begin with blocks
				call := g.user()
				root := call(&fsstate.Resolve{Path: "/"}).(*fsstate.LookupResult).Object
				file := call(&fsstate.Create{Dir: root, Name: "new"}).(*fsstate.CreateResult).Object
				for at := range uint64(40) {
					call(&fsstate.Write{Object: file, Offset: at << 16, Data: bytes.Repeat([]byte{byte(at), 1}, 1<<15)})
				}
				stop()
				if err := c.damage(filepath.Join(dir, "blocks")); err != nil {
					t.Fatal(err)
				}
				node := g.open(3, dir, g.genesis)
				stop = g.run(node)
				call(&fsstate.Write{Object: file, Offset: 7<<16 + 1, Data: []byte("x")}) // all replicas need the rest of the page
				if c.transfers {
					g.awaitTransfer(node)
				} else {
					said.await(t, "written elsewhere")
				}
				if s, err := node.Status(t.Context()); err != nil || s.InDoubt || (s.Rejoin.Transfers > 0) != c.transfers {
					t.Errorf("its status is %+v, %v", s, err)
				}
				stop()
				if err := g.readable(3, dir); err != nil {
					t.Error(err)
				}
			})
		})
	}
}
