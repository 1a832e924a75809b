package audit

import (
	"fmt"
	"math/rand/v2"
	"path"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"bfsd/fsstate"
	"bfsd/fsstate/fsop"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
)

// syncer acts as a sync tool does: it looks at a path only when the follower names it. It restarts
// from its cursor, always with the same Query.Since of a few seconds.
type syncer struct {
	*site
	top      string
	follower *Follower
	seen     map[string]string // by path
}

func (s *syncer) restart() {
	var after *Cursor
	if s.follower != nil {
		after = new(s.follower.Cursor())
	}
	var err error
	s.follower, err = Follow(s.ask, Query{Path: s.top, Since: s.now - 3*fsop.Second, Wants: everything}, after)
	kit.Must(s, err)
}

// state describes everything at and below the top. A directory's mtime is left out, because the lines
// about its entries stand for that.
func (s *syncer) state() map[string]string {
	all, way := map[string]string{}, []string(nil)
	kit.Must(s, s.fs.Snapshot().Walk(0, func(o *fsstate.Object) error {
		way = append(way[:o.Depth], o.Name)
		if o.Type == fsop.TypeDirectory {
			o.Mtime = 0
		}
		if p := path.Join("/", strings.Join(way, "/")); isWithin(p, s.top) {
			all[p] = fmt.Sprint("inode ", o.Ino, " group ", o.GID, " times ", o.Atime, o.Mtime)
		}
		return nil
	}))
	return all
}

// look copies one path, and with deep what is below it.
func (s *syncer) look(now map[string]string, at string, deep bool) {
	concerned := func(p string) bool { return p == at || (deep && isWithin(p, at)) }
	for p := range s.seen {
		if concerned(p) {
			delete(s.seen, p)
		}
	}
	for p, looks := range now {
		if concerned(p) {
			s.seen[p] = looks
		}
	}
}

func (s *syncer) poll() {
	now := s.state()
	kit.Must(s, s.follower.Poll(func(event Event) error {
		if e := event.Entry; e != nil {
			s.look(now, e.Path, e.Change == fsop.Renamed)
			s.look(now, e.To, e.To != "")
			for p, looks := range s.seen { // a line has only one of a file's names
				if strings.HasPrefix(looks, fmt.Sprint("inode ", e.Ino, " ")) {
					s.look(now, p, false)
				}
			}
		} else if event.Notice.Kind != Started {
			s.Errorf("the follower gives up with %+v", event.Notice)
		}
		return nil
	}))
}

// change tries a random change of any kind of object.
func (s *site) change(rng *rand.Rand) {
	anywhere := func() string {
		return []string{"/in", "/in", "/in/d", "/out"}[rng.IntN(4)] + "/" + []string{"d", "f", "g", "h"}[rng.IntN(4)]
	}
	at := anywhere()
	verbs := []string{"mkdir", "make", "make", "write", "write", "touch", "touch", "chgrp", "chgrp", "rm", "rmdir", "mv", "ln", "symlink", "fifo", "read"}
	var args fsop.Args
	switch verb := verbs[rng.IntN(len(verbs))]; verb {
	case "symlink":
		args = &fsop.Symlink{Dir: s.at(path.Dir(at)), Name: path.Base(at), Target: "nowhere"}
	case "fifo":
		args = &fsop.Mknod{Dir: s.at(path.Dir(at)), Name: path.Base(at), Type: fsop.TypeFIFO}
	case "read":
		args = &fsop.SetAttr{Object: s.entry(at), Set: fsop.SetAttrs{Atime: fsop.SetTime{How: fsop.TimeServer}}}
	case "chgrp":
		args = &fsop.SetAttr{Object: s.entry(at), Set: fsop.SetAttrs{GID: new(rng.Uint32N(1000))}}
	default:
		args = s.args(verb + " " + at + " " + anywhere())
	}
	s.send([]fsop.FrontEnd{desk, desk, desk, laptop}[rng.IntN(4)], 0, args)
}

// entry is at without following a symbolic link.
func (s *site) entry(p string) fsop.Handle {
	return s.fs.Apply(&fsop.Op{Args: &fsop.Lookup{Dir: s.at(path.Dir(p)), Name: path.Base(p)}}, 0).(*fsop.LookupResult).Object
}

func TestWhatFollowersPrintLeadsToTheFinalState(t *testing.T) {
	for seed := range tier.Stretch[uint64](40, 2000) {
		s, rng := newSite(t, true), rand.New(rand.NewPCG(seed, 157))
		s.do("mkdir /in; mkdir /out")
		s.now += fsop.Minute
		syncers := []*syncer{{site: s, top: "/"}, {site: s, top: "/in"}}
		for _, y := range syncers {
			y.restart()
			y.seen = y.state()
		}
		for range 10 {
			for range 30 {
				s.now += []fsop.Time{fsop.Second / 10, fsop.Second / 10, fsop.Second, 10 * fsop.Second}[rng.IntN(4)]
				s.change(rng)
				if y := syncers[rng.IntN(2)]; rng.IntN(10) == 0 {
					y.restart()
				} else if rng.IntN(2) == 0 {
					y.poll()
				}
			}
			for _, y := range syncers {
				y.poll()
				y.poll() // finds the changes that share the records of the first
				if diff := cmp.Diff(y.state(), y.seen); diff != "" {
					t.Fatalf("seed %d: the follower of %s has led to (-files +copy)\n%s", seed, y.top, diff)
				}
			}
		}
	}
}
