package nfs

import (
	"testing"
	"testing/synctest"
	"time"

	"bfsd/fsstate/fsop"
)

// guestClock is that of a virtual machine.
type guestClock struct {
	now    int64
	misses bool // pauses
}

func (c *guestClock) Now() int64     { return c.now }
func (c *guestClock) Complete() bool { return !c.misses }

func TestAListingAnswersForListsOnlyWhileItIsTheClientsNewestNews(t *testing.T) {
	file := fsop.Handle{Ino: 2, Gen: 7}
	op := func(args fsop.Args) *fsop.Op { return &fsop.Op{Machine: "desk", Args: args} }
	ask := op(&fsop.GetACL{Object: file})
	list := func(l *listed, machine string, used uint64, began time.Time) {
		entry := fsop.DirEntry{Ino: file.Ino, Gen: file.Gen, Attr: &fsop.Attr{Type: fsop.TypeRegular, Mode: 0o640, Used: used}}
		l.note(&fsop.Op{Machine: machine, Args: &fsop.ReadDir{}}, &fsop.ReadDirResult{Entries: []fsop.DirEntry{entry}}, began)
	}
	change := func(l *listed) { l.note(op(&fsop.SetAttr{Object: file}), nil, time.Now()) }
	overtaken := func(l *listed, others uint64) {
		began := time.Now()
		time.Sleep(time.Millisecond)
		change(l)
		for i := range others {
			l.note(op(&fsop.GetAttr{Object: fsop.Handle{Ino: 3 + i}}), nil, began)
		}
		list(l, "desk", 0, began)
	}
	for name, event := range map[string]func(*listed){
		"a change":                          change,
		"the answer":                        func(l *listed) { l.note(ask, l.answer(ask), time.Now()) },
		"a lookup":                          func(l *listed) { l.note(op(&fsop.Lookup{}), &fsop.LookupResult{Object: file}, time.Now()) },
		"an open by CREATE":                 func(l *listed) { l.note(op(&fsop.Create{}), &fsop.CreateResult{Object: file}, time.Now()) },
		"a listing that shows a list":       func(l *listed) { list(l, "desk", 25, time.Now()) },
		"another machine's listing":         func(l *listed) { list(l, "laptop", 0, time.Now()) },
		"a listing that a change overtook":  func(l *listed) { overtaken(l, 0) },
		"the same, and the change was lost": func(l *listed) { overtaken(l, 2*listedMax) },
		"three seconds":                     func(*listed) { time.Sleep(ListedFor) },
		"a pause of the machine":            func(l *listed) { l.clock.(*guestClock).now += int64(ListedFor) },
		"a time in which it may have stood": func(l *listed) { l.clock.(*guestClock).misses = true },
	} {
		synctest.Test(t, func(t *testing.T) {
			l := &listed{clock: &guestClock{now: int64(time.Hour)}}
			list(l, "desk", fsop.PageSize, time.Now())
			if r, _ := l.answer(ask).(*fsop.GetACLResult); r == nil || r.ACLs.Access.Mode() != 0o640 {
				t.Fatalf("the listing answers %+v", r)
			}
			time.Sleep(time.Millisecond)
			if event(l); l.answer(ask) != nil {
				t.Errorf("the listing still answers after %s", name)
			}
		})
	}
}
