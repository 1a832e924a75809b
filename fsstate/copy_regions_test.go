package fsstate

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"bfsd/fsstate/internal/inodes"
	"bfsd/fsstate/internal/layout"
	"bfsd/internal/fsop"
)

// A front end's copy applies a policy with several exported directories like the file system, for every machine, also while others
// change files.
func TestACopyKeepsToExportsOfSubdirectories(t *testing.T) {
	answered := 0
	for seed := range uint64(40) {
		c := copying{history: newHistory(randChooser{rand.New(rand.NewPCG(seed, 9)), t})}
		if c.fs.Rules() < fsop.RulesData {
			continue
		}
		for range 120 {
			c.step()
		}
		var exports []Export
		add := func(dir uint64, e Export) {
			e.Path, e.Dir, e.AnonUID, e.AnonGID = fmt.Sprintf("/%d", dir), dir, 9, 9
			if dir == layout.RootIno {
				e.Path = "/"
			}
			exports = append(exports, e)
		}
		if seed%3 > 0 {
			add(layout.RootIno, Export{Squash: Squash(seed % 3), Machines: []string{"10.0.0.0/24"}})
		}
		for i := range 4 {
			h := c.directory()
			var n inodes.Inode
			if c.fs.view().Load(h, &n) != OK || n.Type != TypeDirectory {
				continue
			}
			add(h.Ino, []Export{{ReadOnly: true}, {Machines: []string{"11.0.0.0/24"}}, {FrontEnds: []FrontEnd{101}}, {Squash: SquashAll}}[i])
		}
		if s := c.fs.admin.StorePolicy(Policy{Exports: exports}); s != OK {
			t.Fatal(s, exports)
		}
		c.fs.Effects(true)
		c.copy = NewCopy()
		for i := range 600 {
			c.ask(FirstGateway, []string{"10.0.0.1", "11.0.0.1", "12.0.0.1"}[i%3])
			if i%4 > 0 {
				continue
			}
			op := &Op{Cred: c.cred(), Machine: "10.0.0.1", Args: c.args()}
			c.fs.ExecuteFrom(FirstGateway, EncodeOp(op), Time(1e9+i))
			if _, rules, what := c.fs.Effects(true); rules {
				c.copy.Clear()
			} else if !c.copy.Apply(op, what, func(uint64) Taking { return Take }, func(uint64) {}) {
				t.Fatal("malformed")
			}
		}
		answered += c.answered
	}
	t.Log(answered, "answers")
}
