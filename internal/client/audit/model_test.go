package audit

import (
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"testing"

	"bfsd/fsstate"
	"bfsd/fsstate/fsop"
	"bfsd/internal/base/tree"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
)

// model walks all files before each change, and notes what the change's line says.
type model struct {
	*site
	*rand.Rand
	twin  *fsstate.FS // executes each operation once, and is never rolled back or transferred
	notes []note
	xid   uint32
	off   bool
}

type note struct {
	who   string // time, source, user and change
	paths []string
	to    string
}

func (m *model) walk() (all []string, byInode map[uint64][]string) {
	var names []string
	byInode = map[uint64][]string{}
	kit.Must(m, m.fs.Walk(0, func(o *fsstate.Object) error {
		names = append(names[:o.Depth], o.Name)
		all = append(all, "/"+path.Join(names...))
		byInode[o.Ino] = append(byInode[o.Ino], all[len(all)-1])
		return nil
	}))
	return all, byInode
}

func (m *model) both(a fsop.Args) bool {
	m.xid++
	other := *m.site
	other.fs = m.twin
	other.send(m.via, m.xid, a)
	return m.send(m.via, m.xid, a).Code() == fsop.OK
}

func (m *model) step() {
	all, byInode := m.walk()
	pick := func(from ...string) string { return from[m.IntN(len(from))] }
	verb, from := pick("mkdir", "make", "make", "write", "write", "chgrp", "rm", "rmdir", "mv", "mv", "ln"), pick(all...)
	to := path.Join(pick(all...), pick("a", "b", "c"))
	if verb == "mkdir" || verb == "make" {
		from = to
	}
	m.now += fsop.Minute + fsop.Second
	m.via, m.uid = desk+fsop.FrontEnd(m.IntN(2)), m.Uint32N(2)
	a, object, victim := m.args(verb+" "+from+" "+to), m.at(from).Ino, m.at(to).Ino
	if m.IntN(5) == 0 { // a tentative batch is undone
		before := m.fs.Snapshot()
		m.send(m.via, 0, a)
		m.send(m.via, 0, m.setting(m.off, 0, 1))
		m.fs.Rollback(before)
		return
	}
	done := m.both(a)
	m.send(m.via, m.xid, a) // a retransmission
	add := func(change, to string, paths ...string) {
		m.notes = append(m.notes, note{fmt.Sprintln(m.now, m.via, m.uid, change), paths, to})
	}
	switch {
	case !done || m.off || (verb == "mv" && object == victim):
	case verb == "mv":
		if victim != 0 {
			add("replaced", "", to)
		}
		add("renamed", to, from)
	case verb == "ln":
		add("linked", "", to)
	case verb == "write":
		add("wrote", "", byInode[object]...)
	case verb == "chgrp":
		add("permissions", "", byInode[object]...)
	case verb[0] == 'm':
		add("made", "", from)
	default:
		add("removed", "", from)
	}
}

// transfer replaces the state by one that an empty replica has fetched.
func (m *model) transfer() {
	from := m.fs.Snapshot()
	m.fs = newFS(false)
	kit.Must(m, m.fs.Restore(from.Root(), func(digests [][32]byte) (nodes []fsstate.Node, _ error) {
		for _, d := range digests {
			encoding := from.Tree().NodesAt([]tree.Placed{{Digest: d, Key: tree.ParseKey(m.fs.Place(d))}}, nil)[0]
			nodes = append(nodes, fsstate.Node{Digest: d, Encoding: encoding})
		}
		return nodes, nil
	}, func(uint64) {}))
}

// fits reports whether a printed path is a true one, as far as it claims to know.
func fits(printed, truth string) bool {
	above, rest, unknown := strings.Cut(printed, "<inode ")
	_, below, _ := strings.Cut(rest, ">")
	below, _, _ = strings.Cut(below, "<inode ")
	return printed == truth || (unknown && strings.HasPrefix(truth, above) && strings.Contains(truth, below))
}

// Users go on during the search, which begins at some moment. With gaps, recording is off at times.
func TestTheAuditLogIsThatOfANaiveModel(t *testing.T) {
	tier.Slow(t)
	for i := range uint64(tier.Pick(30, tier.Daily(60, 300))) {
		seed := tier.Seed(t, 1) + i
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			m, gaps := &model{site: newSite(t, true), twin: newSite(t, true).fs, Rand: rand.New(rand.NewPCG(seed, 0))}, seed%3 == 0
			for range 400 {
				m.step()
				switch event := m.IntN(100); {
				case event == 0:
					m.transfer()
				case event == 1:
					m.both(m.snapshot("good"))
				case event == 2:
					m.both(m.restore("good"))
				case event == 3 && gaps:
					m.off = !m.off
					m.both(m.setting(!m.off, 0, 30))
				case event < 20:
					m.both(&fsop.Upkeep{})
				}
			}
			since := m.now - fsop.Time(m.IntN(500))*fsop.Minute
			skipped, _ := slices.BinarySearchFunc(m.notes, fmt.Sprint(since), func(n note, time string) int { return strings.Compare(n.who, time) })
			want := m.notes[skipped:]
			got := m.search(func(a fsop.Args) (fsop.Result, error) {
				defer m.step()
				return m.ask(a)
			}, Query{Since: since})
			got = slices.DeleteFunc(got, func(e Entry) bool { return e.Source.ID >= fsop.SourceCommands })
			if len(got) != len(want) || m.fs.Root() != m.twin.Root() {
				t.Fatalf("%d records for %d changes; roots %.4x and %.4x", len(got), len(want), m.fs.Root(), m.twin.Root())
			}
			for i, e := range got {
				placed := slices.ContainsFunc(want[i].paths, func(p string) bool { return fits(e.Path, p) }) && fits(e.To, want[i].to)
				vague := (e.Uncertain || strings.Contains(e.Path+e.To, "<")) && !gaps
				if fmt.Sprintln(e.Time, e.Source.ID, e.UID, e.Change) != want[i].who || (!placed && !e.Uncertain) || vague {
					t.Fatalf("the record %+v, want %q", e, want[i])
				}
			}
		})
	}
}
