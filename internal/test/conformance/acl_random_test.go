package conformance

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"bfsd/internal/test/tier"
)

// checkHistories compares random histories step by step.
func (c aclClient) checkHistories(t *testing.T, count int) {
	met, steps := make([]int, len(c.known)), 0
	for i := range uint64(count) {
		seed := tier.Seed(t, 1) + i
		history := Case{fmt.Sprint("BFSD_SEED=", seed), drawACLHistory(seed, c.version)}
		t.Run(history.Name, func(t *testing.T) { c.check(t, []Case{history}, met) })
		steps += len(history.Steps)
	}
	t.Logf("%d steps in %d histories", steps, count)
	for i, d := range c.known {
		t.Logf("%d times: %s", met[i], d.Reason)
	}
}

// aclHistory is a script in the making. Root repeats each creation and rename, so all objects exist
// whatever the users were refused. It avoids the corners that leave different files behind, after
// which no step could be compared.
type aclHistory struct {
	r       *rand.Rand
	version version
	steps   []string
	objects []*aclObject
}

type aclObject struct {
	path, kind string
	owner      string // unless that user could not create it
}

var (
	aclUsers  = []string{"alice", "bob", "carol", "dave"}
	aclUIDs   = []string{"1001", "1002", "1003", "1004"}
	aclGroups = []string{"2001", "2003", "2011", "2014"}
)

func pick[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

func drawACLHistory(seed uint64, v version) []string {
	const changes = 30
	h := &aclHistory{r: rand.New(rand.NewPCG(seed, 0)), version: v}
	h.setList(h.create(".", "dir"))
	for range changes {
		o := h.change()
		h.add("root", "lists", o.path, "= ok")
		h.add(h.user(), "rights", o.path)
		h.add(h.user(), pick(h.r, "rights", "rights", "lists"), pick(h.r, o, pick(h.r, h.objects...)).path)
	}
	h.add("root", "forget")
	for _, o := range h.objects {
		h.add("root", "chmod", o.path, "0777") // NFS 4 does not show what the mask takes away
		h.add("root", "lists", o.path, "= ok")
	}
	return h.steps
}

func (h *aclHistory) add(user string, words ...any) {
	h.steps = append(h.steps, user+": "+name(words...))
}

func (h *aclHistory) user() string { return pick(h.r, aclUsers...) }

// changer returns a user who probably may change the attributes of an object.
func (h *aclHistory) changer(o *aclObject) string {
	return pick(h.r, "root", "root", o.owner, o.owner, h.user())
}

// digit returns permissions. Many are full, so that users get into directories.
func (h *aclHistory) digit() string { return fmt.Sprint(min(h.r.IntN(12), 7)) }

func (h *aclHistory) mode() string { return h.digit() + h.digit() + h.digit() }

func (h *aclHistory) directory() string {
	dirs := []string{"."}
	for _, o := range h.objects {
		if o.kind == "dir" {
			dirs = append(dirs, o.path, o.path)
		}
	}
	return pick(h.r, dirs...)
}

func (h *aclHistory) newPath(dir, kind string) string {
	return fmt.Sprint(dir, "/", kind, len(h.steps))
}

// change adds one change, and returns its object.
func (h *aclHistory) change() *aclObject {
	o := pick(h.r, h.objects...)
	switch kind := h.r.IntN(16); {
	case kind < 4:
		return h.create(h.directory(), pick(h.r, "file", "file", "dir", "fifo"))
	case kind < 6:
		special := pick(h.r, "0", "0", "1")
		if h.version == version42 && o.kind != "file" { // see corners3 and version4Differences
			special = pick(h.r, special, "2")
		}
		h.add(h.changer(o), "chmod", o.path, special+h.mode())
	case kind == 6:
		o.owner = h.user()
		h.add("root", "chown", o.path, Users[o.owner].UID, -1)
	case kind == 7:
		h.add(h.changer(o), "chown", o.path, -1, pick(h.r, aclGroups...))
	case kind == 8 && o.kind != "dir":
		to := h.newPath(h.directory(), o.kind)
		h.add(h.user(), "rename", o.path, to)
		h.add("root", "rename", o.path, to)
		o.path = to
	case kind < 12 && o.kind == "file":
		h.add("root", "forget")
		h.add(h.user(), pick(h.r, "append", "put"), o.path, len(h.steps))
		h.add(h.user(), "get", o.path)
	default:
		h.setList(o)
	}
	return o
}

func (h *aclHistory) create(dir, kind string) *aclObject {
	o := &aclObject{h.newPath(dir, kind), kind, h.user()}
	step := name("mk"+kind, o.path, h.mode())
	if kind == "file" {
		step = name("open 1", o.path, pick(h.r, "w|creat", "w|creat|excl"), h.mode())
	}
	h.add("root", "umask", pick(h.r, "000", "002", "022", "027", "077", h.mode()))
	h.add(o.owner, step)
	h.add("root", step)
	h.add("root", "closeall")
	h.objects = append(h.objects, o)
	return o
}

func (h *aclHistory) setList(o *aclObject) {
	if h.version == version42 {
		h.add(h.changer(o), "setacl4", o.path, h.nfs4List(o.kind == "dir"))
		return
	}
	if o.kind == "dir" {
		h.add(h.changer(o), "setdefault", o.path, h.posixList())
	}
	if o.kind != "dir" || h.r.IntN(2) == 0 {
		h.add(h.changer(o), "setacl", o.path, h.posixList())
	}
}

// posixList has a mask only beside named entries: see corners3.
func (h *aclHistory) posixList() string {
	if h.r.IntN(8) == 0 {
		return "none"
	}
	class := func(tag string, ids []string) []string {
		entries := []string{tag + "::" + h.digit()}
		for _, id := range ids {
			if h.r.IntN(4) == 0 {
				entries = append(entries, tag+":"+id+":"+h.digit())
			}
		}
		return entries
	}
	entries := slices.Concat(class("u", aclUIDs), class("g", aclGroups))
	if len(entries) > 2 {
		entries = append(entries, "m::"+h.digit())
	}
	return strings.Join(append(entries, "o::"+h.digit()), ",")
}

// nfs4List has allowances and denials in any order. It adds entries to avoid the three cases of
// corners42 in which bfsd grants less than knfsd.
func (h *aclHistory) nfs4List(dir bool) string {
	var entries []string
	var named, passesDenial bool
	for range 1 + h.r.IntN(8) {
		kind, flags := pick(h.r, "A", "A", "D"), ""
		if dir {
			flags = pick(h.r, "", "fd", "fd", "fdi")
		}
		if kind == "D" && flags != "" {
			flags, passesDenial = pick(h.r, flags, flags, "f", "di"), true
		}
		who := pick(h.r, ":OWNER@", pick(h.r, ":GROUP@", "g:GROUP@"), ":EVERYONE@", ":"+pick(h.r, aclUIDs...), "g:"+pick(h.r, aclGroups...))
		named = named || !strings.HasSuffix(who, "@")
		entries = append(entries, kind+":"+flags+who+":"+h.nfs4Mask())
	}
	if named { // the mask must not be empty
		flags := "g"
		if dir {
			flags = "fdg"
		}
		entries = slices.Insert(entries, 0, "A:"+flags+":"+pick(h.r, aclGroups...)+":"+pick(h.r, "r", "waD", "x"))
	}
	if dir && !named { // there must be a default list
		entries = append(entries, "A:fdi:"+pick(h.r, "OWNER@", "GROUP@", "EVERYONE@")+":"+h.nfs4Mask())
	}
	if passesDenial {
		entries = append(entries, "A:fdi:OWNER@:"+h.nfs4Mask(), "A:fdi:GROUP@:"+h.nfs4Mask())
	}
	return strings.Join(entries, ",")
}

func (h *aclHistory) nfs4Mask() string {
	return pick(h.r, "", "r", "r") + pick(h.r, "", "waD", "waD", pick(h.r, "w", "a", "D", "wa")) +
		pick(h.r, "", "x", "x", "x") + pick(h.r, "", "", "tcy", "TC", "nN", "o")
}
