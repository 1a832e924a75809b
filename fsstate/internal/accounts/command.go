package accounts

import (
	"slices"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/layout"
)

// Change is what an operator sets for a directory.
type Change struct {
	Dir   Node
	Terms Terms
}

// TermsFor returns the terms that an operator's command stands for.
func TermsFor(q *fsop.DirQuota) Terms {
	own := Limits{q.MaxBytes, q.MaxFiles}
	return Terms{Own: own, Each: Limits{q.EachBytes, q.EachFiles}, Lasting: own.IsSet()}
}

// Plan is the changes of one command. Of several for one directory, the last counts.
type Plan []Change

// TermsAfter returns what operators will have set for a directory.
func (p Plan) TermsAfter(v View, dir uint64) Terms {
	for _, c := range slices.Backward(p) {
		if c.Dir.Ino == dir {
			return c.Terms
		}
	}
	return v.Account(dir).Terms
}

// Check verifies the number and the nesting of the quotas after a plan. Changing or ending one always
// works. refused is the index of the change that an error is about.
func (f *Finder) Check(p Plan) (refused int, s fsop.Status) {
	quotas := f.head.Quotas
	for i, c := range p {
		before, after := f.TermsOf(c.Dir), p.TermsAfter(f.view(), c.Dir.Ino)
		begins := after.IsConfigured() && !before.HasQuota()
		beginsEach := after.Each.IsSet() && !before.Each.IsSet()
		if begins {
			quotas++
		}
		if beginsEach {
			quotas += c.Dir.Subdirs
		}
		switch {
		case !begins && !beginsEach:
		case quotas > fsop.DirQuotasMax:
			return i, fsop.ENOSPC
		case f.depthAfter(p, c.Dir) > fsop.DirQuotaDepthMax:
			return i, fsop.EMLINK
		}
	}
	return 0, fsop.OK
}

// depthAfter returns how many quotas will apply to a directory's subdirectories, beside those that
// are set for these themselves.
func (f *Finder) depthAfter(p Plan, at Node) (depth int) {
	terms := p.TermsAfter(f.view(), at.Ino)
	if terms.Each.IsSet() {
		depth++
	}
	for {
		var parent Terms
		if at.Ino != layout.RootIno {
			parent = p.TermsAfter(f.view(), at.Parent)
		}
		if terms.IsConfigured() || parent.Each.IsSet() {
			depth++
		}
		above, exists := f.node(at.Parent)
		if f.endsChain(at.Ino) || !exists {
			return depth
		}
		at, terms = above, parent
	}
}

// Contents returns all inodes below a directory: the directories, each after its parent, and then
// the others. It reports false if they are too many for one operation.
type Contents func(dir uint64) ([]Node, bool)

// Limit puts what an operator has set in force. It begins the count only if something in the
// directory must change, and that is too much to change at once.
func (b *Book) Limit(dir Node, terms Terms, contents Contents) {
	b.Open(layout.InoMax)
	f := b.Finder()
	wasAccount, eachBefore := f.isAccount(dir), f.TermsOf(dir).Each
	if terms.IsConfigured() || !b.view().Account(dir.Ino).Gone {
		b.setTerms(dir.Ino, terms)
	}
	changesDefaults := dir.Subdirs > 0 && eachBefore != terms.Each
	changesLabels := (!dir.Empty && wasAccount != f.isAccount(dir)) || (changesDefaults && eachBefore.IsSet() != terms.Each.IsSet())
	var inner []Node
	switch {
	case terms.Own.IsSet() && f.isExported(dir.Ino) && !b.head.Exports:
		b.SetExports(true)
	case !changesLabels && !changesDefaults:
	case b.files.Level() < fsop.LevelHeld:
		b.SetCounted(0)
	case changesLabels:
		inner = b.fewOrCount(dir.Ino, contents)
	default:
		b.renewTerms()
	}
	f.relabelDirectory(dir)
	for _, n := range inner {
		f.Relabel(n)
	}
	b.CloseIfEmpty()
}

// fewOrCount returns the inodes below a directory, or else leaves them to the count.
func (b *Book) fewOrCount(dir uint64, contents Contents) []Node {
	if !b.head.Counting() {
		if inner, few := contents(dir); few {
			return inner
		}
	}
	b.SetCounted(0)
	return nil
}

// LimitExport is Limit for a quota that ends with its directory's export.
func (b *Book) LimitExport(dir Node, most Limits, contents Contents) {
	b.Open(layout.InoMax)
	if !b.head.Exports {
		b.SetExports(true)
	}
	f := b.Finder()
	terms := f.TermsOf(dir)
	terms.Own, terms.Lasting = most, terms.Lasting && most.IsSet()
	b.Limit(dir, terms, contents)
}

// FollowExports begins the count after other directories have been exported. A quota that was set
// for an export ends with it.
func (b *Book) FollowExports(before, now []fsop.Export) {
	for _, e := range before {
		terms := b.view().Account(e.Dir).Terms
		if _, exported := b.files.Export(e.Dir); !exported && !terms.Lasting {
			terms.Own = Limits{}
			b.setTerms(e.Dir, terms)
		}
	}
	b.SetExports(slices.ContainsFunc(now, func(e fsop.Export) bool {
		a := b.view().Account(e.Dir)
		return !a.Gone && a.Own.IsSet()
	}))
}

// Configured is what an operator has set for the directory with a number.
type Configured struct {
	dir   uint64
	terms Terms
}

// Configured returns all that operators have set for directories, for another state.
func (v View) Configured() (list []Configured) {
	for dir, a := range v.From(0) {
		if a.IsConfigured() {
			list = append(list, Configured{dir, a.Terms})
		}
	}
	return list
}

// Adopt sets the quotas of another state for those directories that this one has, too. As in
// FollowExports, that of an export needs the export.
func (b *Book) Adopt(list []Configured, contents Contents) {
	for _, q := range list {
		if _, exported := b.files.Export(q.dir); !q.terms.Lasting && !exported {
			q.terms.Own = Limits{}
		}
		if dir, exists := b.files.Node(b.keys.Reader(), q.dir); exists && dir.Dir {
			b.Limit(dir, q.terms, contents)
		}
	}
}
