// Package nfsacl has the messages of version 3 of NFSACL, the program beside NFS 3 by which Linux
// and Solaris read and set POSIX access control lists (draft-ietf-nfsv4-nfs-acl). It knows no
// backend.
package nfsacl

import (
	"math/bits"
	"slices"

	"bfsd/fsstate/fsop"
	"bfsd/nfs/nfs3"
	"bfsd/nfs/xdr"
)

// The numbers of the program.
const (
	Program = 100227
	Version = 3
)

// The bits of a mask: each list, and then the number of its entries.
const (
	Access  = 0x1
	Default = 0x4
	MaskAll = 0xf
)

const (
	entriesMax = 1024   // of the protocol
	entrySize  = 3 * 4  // type, id, permissions
	isDefault  = 0x1000 // in a type, beside the bit 1<<tag
)

// Args are the arguments of GETACL, and begin those of SETACL.
type Args struct {
	Object nfs3.FH
	Mask   uint32
}

// Decode decodes the arguments of GETACL.
func (a *Args) Decode(d *xdr.Decoder) { a.Object, a.Mask = d.Opaque(nfs3.FHMax), d.Uint32() }

// SetArgs are the arguments of SETACL. The lists may be invalid.
type SetArgs struct {
	Args
	Lists fsop.ACLs
}

// Decode decodes them.
func (a *SetArgs) Decode(d *xdr.Decoder) {
	a.Args.Decode(d)
	a.Lists = fsop.ACLs{Access: decodeList(d), Default: decodeList(d)}
}

func decodeList(d *xdr.Decoder) fsop.ACL {
	d.Uint32() // the length again
	entries := make([]fsop.ACLEntry, d.ArrayLen(entriesMax, entrySize))
	for i := range entries {
		typ, id, perm := d.Uint32()&^isDefault, d.Uint32(), d.Uint32()
		e := &entries[i]
		e.Tag, e.Perm = fsop.ACLTag(bits.TrailingZeros32(typ)), perm&7 // Solaris sets more bits in a mask
		if bits.OnesCount32(typ) != 1 {
			e.Tag = fsop.ACLOther + 1
		}
		if e.Tag.Named() {
			e.ID = id
		}
	}
	l := fsop.NewACL(entries...)
	if plain := fsop.ACL("").WithMode(l.Mode()); l == withMask(plain) {
		return plain
	}
	return l
}

// withMask returns a list with the mask that the protocol wants in all but an empty one.
func withMask(l fsop.ACL) fsop.ACL {
	if l == "" || l.Extended() {
		return l
	}
	mask := fsop.ACLEntry{Tag: fsop.ACLMask, Perm: l.Mode() >> 3 & 7}
	return fsop.NewACL(append(slices.Collect(l.All()), mask)...)
}

// Res is the result of SETACL, and begins that of GETACL.
type Res struct {
	Status nfs3.Status
	Attr   *nfs3.Fattr
}

// Code returns the status.
func (r *Res) Code() nfs3.Status { return r.Status }

// Encode encodes the result of SETACL.
func (r *Res) Encode(e *xdr.Encoder) {
	e.Uint32(uint32(r.Status))
	if e.Bool(r.Attr != nil); r.Attr != nil {
		r.Attr.Encode(e)
	}
}

// GetRes is the result of GETACL. A success has attributes.
type GetRes struct {
	Res
	Mask  uint32
	Lists fsop.ACLs
}

// Encode encodes it.
func (r *GetRes) Encode(e *xdr.Encoder) {
	if r.Res.Encode(e); r.Status == nfs3.OK {
		e.Uint32(r.Mask)
		r.encodeList(e, withMask(r.Lists.Access), Access, 0)
		r.encodeList(e, withMask(r.Lists.Default), Default, isDefault)
	}
}

func (r *GetRes) encodeList(e *xdr.Encoder, l fsop.ACL, which, flag uint32) {
	if r.Mask&(which|which<<1) == 0 {
		l = ""
	}
	if e.Uint32(uint32(l.Len())); r.Mask&which == 0 {
		l = ""
	}
	e.Uint32(uint32(l.Len()))
	for entry := range l.All() {
		switch entry.Tag {
		case fsop.ACLOwner:
			entry.ID = r.Attr.UID
		case fsop.ACLOwningGroup:
			entry.ID = r.Attr.GID
		default:
		}
		e.Uint32(1<<entry.Tag | flag)
		e.Uint32(entry.ID)
		e.Uint32(entry.Perm)
	}
}
