package auditlog

import (
	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/inodes"
)

// Pending is what a change of files is about to alter. It reads only what the change reads, too.
type Pending struct {
	record           fsop.Record
	object, replaced inodes.Inode
}

// Before precedes an operation that writes files.
func (t *Table) Before(args fsop.Args) (p Pending) {
	v, r := t.View(), &p.record
	named := func(dir fsop.Handle, name string) (n inodes.Inode) {
		if _, ino, found := v.Find(dir.Ino, name); found {
			v.Inode(ino, &n)
		}
		return n
	}
	first := *fsop.ObjectsOf(args)[0]
	r.Dir = first.Ino
	switch a := args.(type) {
	case *fsop.Create:
		r.Name, p.object = a.Name, named(a.Dir, a.Name)
		if p.object.Ino != 0 { // it may truncate
			r.Change = fsop.Wrote
		}
	case *fsop.Mkdir:
		r.Name = a.Name
	case *fsop.Symlink:
		r.Name = a.Name
	case *fsop.Mknod:
		r.Name = a.Name
	case *fsop.Link:
		r.Change, r.Dir, r.Name = fsop.Linked, a.Dir.Ino, a.Name
		v.Load(first, &p.object)
	case *fsop.Remove:
		r.Change, r.Name, p.object = fsop.Removed, a.Name, named(a.Dir, a.Name)
	case *fsop.Rmdir:
		r.Change, r.Name, p.object = fsop.Removed, a.Name, named(a.Dir, a.Name)
	case *fsop.Rename:
		r.Change, r.Name, p.object = fsop.Renamed, a.FromName, named(a.FromDir, a.FromName)
		r.ToDir, r.ToName, p.replaced = a.ToDir.Ino, a.ToName, named(a.ToDir, a.ToName)
	default:
		v.Load(first, &p.object)
		r.Change, r.Dir = changeOf(args), p.object.Parent
	}
	return p
}

func changeOf(args fsop.Args) fsop.Change {
	set, sets := args.(*fsop.SetAttr)
	if (sets && set.Set.Size == nil) || args.Kind() == fsop.KindSetXattr || args.Kind() == fsop.KindRemoveXattr {
		return fsop.Attributes
	}
	return fsop.Wrote
}

// After records what the operation has done. uid is the user before squashing.
func (t *Table) After(p *Pending, via fsop.FrontEnd, machine string, uid uint32, result fsop.Result) {
	r, id := p.record, fsop.Source(via)
	r.Machine, r.UID, r.Ino, r.Type = machine, uid, p.object.Ino, p.object.Type
	switch {
	case r.Change >= fsop.Wrote:
		t.altered(id, r, &p.object)
	case result.Code() != fsop.OK:
	case r.Change == fsop.Made:
		made := result.(*fsop.CreateResult).Attr
		r.Ino, r.Type = made.Ino, made.Type
		t.Add(id, r)
	case p.replaced.Ino == 0:
		t.Add(id, r)
	case p.replaced.Ino != r.Ino: // a rename between two names of one file does nothing
		t.Add(id, fsop.Record{Change: fsop.Replaced, Type: p.replaced.Type, UID: uid, Machine: machine, Ino: p.replaced.Ino, Dir: r.ToDir, Name: r.ToName})
		t.Add(id, r)
	}
}

// altered records a change of an inode. Its ctime decides, not the status: an operation that ends
// with EAGAIN may have destroyed data, and one that succeeds may have done nothing.
func (t *Table) altered(id fsop.Source, r fsop.Record, before *inodes.Inode) {
	var after inodes.Inode
	if !t.View().AnyInode(r.Ino, &after) || after.Ctime == before.Ctime {
		return
	}
	if r.Change == fsop.Wrote || after.SameRights(before) {
		t.Add(id, r)
	}
	if !after.SameRights(before) {
		r.Change = fsop.Permissions
		t.Add(id, r)
	}
}
