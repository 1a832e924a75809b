package fsop

import "strings"

// Regular files and directories have extended attributes. All are in Linux's namespace "user",
// whose prefix is no part of a name here (RFC 8276 §5).
const (
	// XattrNameMax is the longest name, in bytes: Linux's limit without the prefix.
	XattrNameMax = 255 - len("user.")
	// XattrValueMax is the largest value, in bytes, as in Linux.
	XattrValueMax = 64 << 10
	// XattrsMax bounds the attributes of a file, so that their names fit into the 64 KiB of
	// listxattr(2). Beyond it SetXattr fails with ENOSPC.
	XattrsMax = 256
	// XattrBytesMax bounds the names and values of a file together, in the same way.
	XattrBytesMax = 512 << 10
)

// Access mask bits for extended attributes (RFC 8276 §8.5).
const (
	AccessXattrRead  = 0x40
	AccessXattrWrite = 0x80
	AccessXattrList  = 0x100
)

// Xattr is an extended attribute.
type Xattr struct {
	Name  string
	Value []byte
}

// GetXattr reads an extended attribute, or fails with ENODATA.
type GetXattr struct {
	Object Handle
	Name   string
}

// GetXattrResult answers GetXattr.
type GetXattrResult struct {
	Head
	Value []byte
}

// ListXattrs reads the names of all extended attributes.
type ListXattrs struct {
	Object Handle
}

// ListXattrsResult answers ListXattrs. The names are sorted.
type ListXattrsResult struct {
	Head
	Names []string
}

// XattrHow is the mode of a SetXattr (RFC 8276 §8.4.2).
type XattrHow uint8

// The modes.
const (
	XattrEither  XattrHow = iota
	XattrCreate           // fails with EEXIST if the attribute exists
	XattrReplace          // fails with ENODATA if it does not
)

// SetXattr sets an extended attribute. Its result is a SetAttrResult.
type SetXattr struct {
	Object Handle
	How    XattrHow
	Name   string
	Value  []byte
}

// RemoveXattr removes an extended attribute, or fails with ENODATA. Its result is a SetAttrResult.
type RemoveXattr struct {
	Object Handle
	Name   string
}

// Kind implements Args.
func (*GetXattr) Kind() Kind { return KindGetXattr }

// Kind implements Args.
func (*ListXattrs) Kind() Kind { return KindListXattrs }

// Kind implements Args.
func (*SetXattr) Kind() Kind { return KindSetXattr }

// Kind implements Args.
func (*RemoveXattr) Kind() Kind { return KindRemoveXattr }

// CheckXattrName verifies the name of an extended attribute.
func CheckXattrName(name string) *OpError {
	if len(name) > XattrNameMax {
		return refuse(ENAMETOOLONG, "attribute name of %d bytes, %d at most", len(name), XattrNameMax)
	}
	if name == "" || strings.IndexByte(name, 0) >= 0 {
		return refuse(EINVAL, "attribute name %q is empty or has a NUL", name)
	}
	return nil
}

func (a *SetXattr) check() *OpError {
	if a.How > XattrReplace {
		return refuse(EINVAL, "attribute mode %d", a.How)
	}
	if len(a.Value) > XattrValueMax {
		return refuse(E2BIG, "attribute value of %d bytes, %d at most", len(a.Value), XattrValueMax)
	}
	return CheckXattrName(a.Name)
}
