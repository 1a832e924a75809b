package ace

import (
	"slices"

	"bfsd/fsstate/fsop"
)

// Take returns lists that let nobody read, write or execute more than entries do, whoever is in
// which group, except owners of new files if no inherited entry names OWNER@. ok is false if no
// list expresses them. The lists may be too long for fsop.CheckACL. The cost is quadratic, so
// callers bound the entries.
func Take(entries []Entry, dir bool) (l fsop.ACLs, ok bool) {
	var access, inherited []Entry
	for _, e := range entries {
		if !e.expressible(dir) {
			return l, false
		}
		if e.Flags&inheritOnly == 0 {
			access = append(access, e)
		}
		if e.Flags&inherit != 0 {
			inherited = append(inherited, e)
		}
	}
	n, own := needsOf(dir), evaluate(access)
	if l.Access = n.list(own); inherited == nil {
		return l, true
	}
	// A default list must speak of the owner, the group and the others. Where the entries do not,
	// these keep what they have in the directory, as with setfacl -d. Denials for others spare
	// the owner, as with Linux's server: they would hit every owner, who can chmod anyway.
	passed := evaluate(inherited)
	for i := range unnamed {
		p := &passed[i]
		if slices.ContainsFunc(inherited, p.is) {
			continue
		}
		p.allowed = own[i].allowed
		if p.tag != fsop.ACLOwner {
			p.allowed &^= p.denied
		}
	}
	l.Default = n.list(passed)
	return l, true
}

func (e Entry) expressible(dir bool) bool {
	switch {
	case e.Type > Deny, e.Flags&^(inherit|inheritOnly|IsGroup) != 0:
		return false
	case e.Type == Deny && e.Mask&deleteSelf != 0: // the directory alone decides that
		return false
	case e.Flags&inherit == 0:
		return e.Flags&inheritOnly == 0
	}
	return dir && (e.Flags&inherit == inherit || e.Type == Deny) // files and directories inherit alike
}

// principal has the bits that all users of a POSIX entry surely get, and those that some may not.
type principal struct {
	tag             fsop.ACLTag
	id              uint32
	allowed, denied uint32
}

// unnamed are the principals of every list.
var unnamed = [...]principal{{tag: fsop.ACLOwner}, {tag: fsop.ACLOwningGroup}, {tag: fsop.ACLOther}}

func (p *principal) is(e Entry) bool { return p.tag == e.Who && p.id == e.ID }

// apply decides the bits that no earlier entry has decided.
func (p *principal) apply(typ, mask uint32) {
	if typ == Allow {
		p.allowed |= mask &^ p.denied
	} else {
		p.denied |= mask &^ p.allowed
	}
}

// mayBe reports whether a user of the principal's POSIX entry may also match another principal, who
// is not EVERYONE@.
func (p *principal) mayBe(who fsop.ACLTag) bool {
	if who == fsop.ACLOwningGroup || who == fsop.ACLGroup {
		return p.tag != fsop.ACLOther
	}
	return p.tag == fsop.ACLOwner
}

// evaluate applies entries in order. The result begins with the unnamed principals.
func evaluate(entries []Entry) []principal {
	all, subjects := slices.Clone(unnamed[:]), make([]int, len(entries))
	for i, e := range entries {
		if subjects[i] = slices.IndexFunc(all, func(p principal) bool { return p.is(e) }); subjects[i] < 0 {
			subjects[i], all = len(all), append(all, principal{tag: e.Who, id: e.ID})
		}
	}
	for i, e := range entries {
		subject := &all[subjects[i]]
		subject.apply(e.Type, e.Mask)
		for j := range all {
			switch p := &all[j]; {
			case e.Who == fsop.ACLOther:
				p.apply(e.Type, e.Mask)
			case e.Type == Deny && p.mayBe(e.Who):
				p.apply(Deny, subject.denied)
			}
		}
	}
	return all
}

func (n needs) list(all []principal) fsop.ACL {
	var entries []fsop.ACLEntry
	var masked, other uint32
	for _, p := range all {
		entries = append(entries, fsop.ACLEntry{Tag: p.tag, ID: p.id, Perm: n.perm(p.allowed)})
		if p.tag == fsop.ACLOther {
			other = p.allowed
		} else if p.tag != fsop.ACLOwner {
			masked |= p.allowed
		}
	}
	if n.perm(masked) == 0 { // an empty mask would give named users and groups the others' rights
		masked = other
	}
	if len(all) > len(unnamed) {
		entries = append(entries, fsop.ACLEntry{Tag: fsop.ACLMask, Perm: n.perm(masked)})
	}
	return fsop.NewACL(entries...)
}
