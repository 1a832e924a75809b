package inodes

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/layout"
	"bfsd/internal/base/tree"
)

// An extended attribute has the lowest index that was free when it was made, and these pairs of its
// inode:
//
//	Lo                                  value
//	SlotXattr | index                   the length of the value (4 bytes), the name
//	SlotXattr | (index + 1)<<8 | part   up to 4096 bytes of the value
//
// So a search reads no values, and a change moves no other attribute. Each pair is charged as in a
// layer. The inode's record has the sum, so it alone tells that there are none.

const (
	xattrHead = 4

	// XattrsCached bounds the charge for the attributes of a file that a gateway's cache gets.
	XattrsCached = 16 << 10
)

// XattrName is an extended attribute without its value.
type XattrName struct {
	Name  string
	Size  uint64 // of the value
	index uint64
}

func (x XattrName) nameKey(ino uint64) tree.Key {
	return tree.Key{Hi: ino, Lo: layout.SlotXattr | x.index}
}

func (x XattrName) valueKey(ino, part uint64) tree.Key {
	return tree.Key{Hi: ino, Lo: layout.SlotXattr | (x.index+1)<<8 | part}
}

// charge is 0 for an attribute without a name, which stands for a free index.
func (x XattrName) charge() uint64 {
	if x.Name == "" {
		return 0
	}
	return xattrHead + uint64(len(x.Name)) + x.Size + pairCharge*(1+layout.PagesOf(x.Size))
}

// XattrNameRange is the part of layout.XattrRange without the values.
func XattrNameRange(ino uint64) (lo, hi tree.Key) {
	return XattrName{}.nameKey(ino), XattrName{index: fsop.XattrsMax - 1}.nameKey(ino)
}

// XattrNames returns an inode's extended attributes by index.
func (v View) XattrNames(n *Inode) (list []XattrName) {
	if n.Xattrs == 0 {
		return nil
	}
	lo, hi := XattrNameRange(n.Ino)
	v.Scan(lo, hi, func(k tree.Key, b []byte) bool {
		if len(b) > xattrHead && binary.BigEndian.Uint32(b) <= fsop.XattrValueMax { // else fsck reports it
			list = append(list, XattrName{string(b[xattrHead:]), uint64(binary.BigEndian.Uint32(b)), k.Lo - lo.Lo})
		}
		return true
	})
	if v.Needed != nil && list == nil { // a cache has all names or none
		v.Needed.xattrs(n)
	}
	return list
}

// FindXattr looks up a name in a list of XattrNames. If it is missing, x has only a free index.
func FindXattr(list []XattrName, name string) (x XattrName, found bool) {
	for _, other := range list {
		if other.Name == name {
			return other, true
		}
		if other.index == x.index {
			x.index++
		}
	}
	return x, false
}

// XattrValue returns a copy of the value of an inode's attribute.
func (v View) XattrValue(n *Inode, x XattrName) []byte {
	value := make([]byte, 0, x.Size)
	for part := range layout.PagesOf(x.Size) {
		b, _ := v.Get(x.valueKey(n.Ino, part))
		value = append(value, b...)
	}
	if v.Needed != nil && uint64(len(value)) != x.Size {
		v.Needed.xattrs(n)
	}
	return value
}

// Xattrs returns all extended attributes of an inode, by name.
func (v View) Xattrs(n *Inode) (list []fsop.Xattr) {
	for _, x := range v.XattrNames(n) {
		list = append(list, fsop.Xattr{Name: x.Name, Value: v.XattrValue(n, x)})
	}
	slices.SortStableFunc(list, func(a, b fsop.Xattr) int { return cmp.Compare(a.Name, b.Name) })
	return list
}

// SameXattrs reports whether an inode in a snapshot's view has the same extended attributes as one
// in a later view. cost is about the number of pages that it has read.
func (v View) SameXattrs(old *Inode, later View, n *Inode) (same bool, cost int) {
	if old.Xattrs != n.Xattrs || n.Xattrs == 0 {
		return old.Xattrs == n.Xattrs, 0
	}
	if old.Ino == n.Ino {
		if changed, _ := v.Suspects(n.Ino, later.Past, layout.SlotXattr, layout.SlotXattrEnd, 1); len(changed) == 0 {
			return true, 0
		}
	}
	equal := func(a, b fsop.Xattr) bool { return a.Name == b.Name && bytes.Equal(a.Value, b.Value) }
	return slices.EqualFunc(v.Xattrs(old), later.Xattrs(n), equal), 2 * n.XattrCost()
}

// XattrCost returns how many pages take as long to move as an inode's extended attributes. Many
// small ones cost more than their bytes.
func (n *Inode) XattrCost() int {
	return int(n.Xattrs/fsop.PageSize + min(n.Xattrs/(4*pairCharge), fsop.XattrsMax))
}

// MaySetXattr checks space and quotas for SetXattr.
func (t *Table) MaySetXattr(c *fsop.Cred, n *Inode, old XattrName, a fsop.Xattr) fsop.Status {
	charge, kept := XattrName{Name: a.Name, Size: uint64(len(a.Value))}.charge(), uint64(0)
	if s := t.View().sharing(n.Ino); t.View().shares(&s, old.nameKey(n.Ino).Lo) {
		kept = min(charge, old.charge()) // the rest only moves
	}
	return t.mayChange(c, n, charge-min(charge, old.charge()), kept)
}

// SetXattr puts an attribute in the place that FindXattr has returned.
func (t *Table) SetXattr(n *Inode, old XattrName, a fsop.Xattr) {
	if old.Name != "" {
		if old.Size == uint64(len(a.Value)) && bytes.Equal(t.View().XattrValue(n, old), a.Value) {
			return // snapshots go on sharing it
		}
		t.RemoveXattr(n, old)
	}
	x := XattrName{a.Name, uint64(len(a.Value)), old.index}
	t.putPair(x.nameKey(n.Ino), append(binary.BigEndian.AppendUint32(nil, uint32(x.Size)), x.Name...))
	for part := range layout.PagesOf(x.Size) {
		t.putPair(x.valueKey(n.Ino, part), a.Value[part*fsop.PageSize:min(x.Size, (part+1)*fsop.PageSize)])
	}
	t.charge(n, x.charge())
	n.Xattrs += x.charge()
}

// RemoveXattr removes an attribute that an inode has.
func (t *Table) RemoveXattr(n *Inode, x XattrName) {
	t.deletePair(x.nameKey(n.Ino))
	for part := range layout.PagesOf(x.Size) {
		t.deletePair(x.valueKey(n.Ino, part))
	}
	t.discharge(n, x.charge())
	n.Xattrs -= x.charge()
}

// dropXattrs removes all attributes of an inode, and returns the cost as XattrCost does.
func (t *Table) dropXattrs(n *Inode) (cost int) {
	if n.Xattrs > 0 && t.View().sharing(n.Ino).newest == nil {
		t.tree.DeleteRange(layout.XattrRange(n.Ino))
		t.discharge(n, n.Xattrs)
		n.Xattrs = 0
	}
	cost = n.XattrCost()
	for _, x := range t.View().XattrNames(n) {
		t.RemoveXattr(n, x)
	}
	return cost
}

// CheckXattrs verifies an inode's extended attributes, given the lengths of their pairs by Lo.
func (v View) CheckXattrs(n *Inode, lengths map[uint64]int, report layout.Report) {
	var pairs, charge, size uint64
	list := v.XattrNames(n)
	for i, x := range list {
		if _, twice := FindXattr(list[:i], x.Name); twice || fsop.CheckXattrName(x.Name) != nil {
			report("inode %d: extended attribute %q is invalid, or there twice", n.Ino, x.Name)
		}
		for part := range layout.PagesOf(x.Size) {
			if has := lengths[x.valueKey(n.Ino, part).Lo]; uint64(has) != min(fsop.PageSize, x.Size-part*fsop.PageSize) {
				report("inode %d: extended attribute %q of %d bytes has %d in part %d", n.Ino, x.Name, x.Size, has, part)
			}
		}
		pairs, charge, size = pairs+1+layout.PagesOf(x.Size), charge+x.charge(), size+uint64(len(x.Name))+x.Size
	}
	if pairs != uint64(len(lengths)) || charge != n.Xattrs {
		report("inode %d: extended attributes are charged %d bytes and have %d pairs, but take %d and %d", n.Ino, n.Xattrs, len(lengths), charge, pairs)
	}
	if size > fsop.XattrBytesMax || size > 0 && (!n.TakesXattrs() || v.State.FeatureLevel < fsop.LevelXattrs) {
		report("inode %d: type %d at feature level %d, but %d bytes of extended attributes", n.Ino, n.Type, v.State.FeatureLevel, size)
	}
}
