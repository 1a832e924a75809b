package put

import (
	"bytes"
	"errors"
	"slices"

	"bfsd/fsstate/fsop"
	"bfsd/nfs/billyfs"
)

const setID = 0o6000

var errAttributes = errors.New("the owner, rights, time or extended attributes differ")

// changes returns the operations that give a file of the target the attributes of the source.
// Extended attributes go before the rights change, and come afterwards, so they get no new readers.
func (r *run) changes(s *source, have *fsop.Attr) (changes []fsop.Args, err error) {
	h := handle(have)
	lists, names, err := r.extras(s, have)
	if err != nil {
		return nil, err
	}
	equal := map[string]bool{}
	for _, name := range names {
		got, err := billyfs.Call[*fsop.GetXattrResult](r.call, &fsop.GetXattr{Object: h, Name: name})
		if err != nil {
			return nil, err
		}
		equal[name] = slices.ContainsFunc(s.xattrs, func(x fsop.Xattr) bool { return x.Name == name && bytes.Equal(x.Value, got.Value) })
		if !equal[name] {
			changes = append(changes, &fsop.RemoveXattr{Object: h, Name: name})
		}
	}
	set := s.settings()
	if lists == s.lists {
		set.ACL, set.DefaultACL = nil, nil
	}
	if s.hasData() && have.Size != s.Size {
		set.Size = &s.Size // it may end in a hole
	}
	if lists != s.lists || set.Size != nil || !s.matches(have) {
		changes = append(changes, &fsop.SetAttr{Object: h, Set: set})
	}
	for _, x := range s.xattrs {
		if !equal[x.Name] {
			changes = append(changes, &fsop.SetXattr{Object: h, Name: x.Name, Value: x.Value})
		}
	}
	return changes, nil
}

// extras returns the lists of a file of the target, as source.lists has them, and the names of
// its extended attributes. The space of most files shows that they have neither.
func (r *run) extras(s *source, have *fsop.Attr) (lists fsop.ACLs, names []string, err error) {
	onlyContents := fsop.Bare(have) && have.Used <= wholePages(have.Size)
	if have.Used == 0 || (onlyContents && len(s.xattrs) == 0) {
		return lists, nil, nil
	}
	acl, err := billyfs.Call[*fsop.GetACLResult](r.call, &fsop.GetACL{Object: handle(have)})
	if err != nil {
		return lists, nil, err
	}
	xattrs, err := billyfs.Call[*fsop.ListXattrsResult](r.call, &fsop.ListXattrs{Object: handle(have)})
	if err != nil {
		return lists, nil, err
	}
	return beyondMode(acl.ACLs), xattrs.Names, nil
}

// describe completes a source. The old copy, which may be nil, supplies what the mount hides,
// so that no run removes what it cannot see. Another user's file passes nothing on.
func (r *run) describe(at place, s *source, old *fsop.Attr) error {
	if err := s.describe(); err != nil {
		return err
	}
	r.tellLosses(at, s.lost...)
	passesOn := old != nil && (old.UID == s.UID || s.Type == fsop.TypeDirectory)
	if !passesOn || (!s.hidesLists && !s.hidesXattrs) {
		return nil
	}
	lists, names, err := r.extras(s, old)
	if err != nil {
		return err
	}
	if s.hidesLists {
		lists.Access = lists.Access.WithMode(s.Mode)
		s.lists = beyondMode(lists)
	}
	if !s.hidesXattrs {
		return nil
	}
	for _, name := range names {
		got, err := billyfs.Call[*fsop.GetXattrResult](r.call, &fsop.GetXattr{Object: handle(old), Name: name})
		if err != nil {
			return err
		}
		s.xattrs = append(s.xattrs, fsop.Xattr{Name: name, Value: got.Value})
	}
	return nil
}

// interim returns the attributes that an existing directory has while its entries are outdated.
// They admit only users whom both the old and the new rights admit. private says that the old
// rights may be all that keeps somebody from those entries.
func (r *run) interim(s *source, old *fsop.Attr) (_ *source, private bool, err error) {
	lists, _, err := r.extras(s, old)
	if err != nil {
		return nil, false, err
	}
	narrow := *s
	narrow.Mode &^= 0o077 &^ old.Mode
	if old.Mode&0o055 == 0o055 && lists.Access == "" {
		return &narrow, false, nil
	}
	if old.UID != s.UID {
		narrow.UID = 0
	}
	if old.GID != s.GID || lists.Access.WithMode(0) != s.lists.Access.WithMode(0) {
		narrow.Mode &^= 0o077
	}
	return &narrow, true, nil
}

// update handles a file whose attributes alone differ.
func (r *run) update(at place, s *source, changes []fsop.Args) error {
	if r.Mode == Check {
		return errAttributes
	}
	r.Changed.add(1, 0)
	if r.Mode == DryRun {
		r.need(at, 0, s.attrSpace())
		return nil
	}
	return r.apply(s, changes)
}

func (r *run) apply(s *source, changes []fsop.Args) error {
	for _, change := range changes {
		result, err := billyfs.Call[*fsop.SetAttrResult](r.call, change)
		if err != nil {
			return err
		}
		after := result.Wcc.After
		if change.Kind() != fsop.KindSetAttr || s.matches(after) {
			continue
		}
		// Setting the owner has cleared the set-id bits. The guard fails if that owner has written since.
		err = r.do(&fsop.SetAttr{Object: handle(after), Set: fsop.SetAttrs{Mode: &s.Mode}, Guard: &after.Ctime})
		if err != nil {
			return err
		}
	}
	return nil
}
