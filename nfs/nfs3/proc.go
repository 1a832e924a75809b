package nfs3

import (
	"fmt"

	"bfsd/nfs/xdr"
)

// The RPC program and its version (RFC 1813 §2.1).
const (
	Program = 100003
	Version = 3
)

// Sizes (RFC 1813 §2.4).
const (
	FHMax          = 64
	CookieVerfSize = 8
	CreateVerfSize = 8
	WriteVerfSize  = 8
)

const (
	// nameLimit bounds names and paths on the wire, in bytes. The RFC sets no limit. Names beyond the server's own limit must get
	// NFS3ERR_NAMETOOLONG, so the decoder accepts them.
	nameLimit = 64 << 10
	// anyLen sets no limit for file data: decoding does not copy it, and the record bounds it.
	anyLen = 1<<31 - 1
)

// Proc is a procedure number (RFC 1813 §3).
type Proc uint32

// The procedures.
const (
	ProcNull Proc = iota
	ProcGetAttr
	ProcSetAttr
	ProcLookup
	ProcAccess
	ProcReadLink
	ProcRead
	ProcWrite
	ProcCreate
	ProcMkdir
	ProcSymlink
	ProcMknod
	ProcRemove
	ProcRmdir
	ProcRename
	ProcLink
	ProcReadDir
	ProcReadDirPlus
	ProcFSStat
	ProcFSInfo
	ProcPathConf
	ProcCommit
)

// ProcEnd is one past the last procedure.
const ProcEnd = 22

// procs has the name of each procedure, and the types of its arguments and results.
var procs = [ProcEnd]struct {
	name      string
	args, res func() Message
}{
	ProcNull:        {"NULL", empty[Void], empty[Void]},
	ProcGetAttr:     {"GETATTR", empty[HandleArgs], empty[GetAttrRes]},
	ProcSetAttr:     {"SETATTR", empty[SetAttrArgs], empty[WccRes]},
	ProcLookup:      {"LOOKUP", empty[DirOpArgs], empty[LookupRes]},
	ProcAccess:      {"ACCESS", empty[AccessArgs], empty[AccessRes]},
	ProcReadLink:    {"READLINK", empty[HandleArgs], empty[ReadLinkRes]},
	ProcRead:        {"READ", empty[ReadArgs], empty[ReadRes]},
	ProcWrite:       {"WRITE", empty[WriteArgs], empty[WriteRes]},
	ProcCreate:      {"CREATE", empty[CreateArgs], empty[CreateRes]},
	ProcMkdir:       {"MKDIR", empty[MkdirArgs], empty[CreateRes]},
	ProcSymlink:     {"SYMLINK", empty[SymlinkArgs], empty[CreateRes]},
	ProcMknod:       {"MKNOD", empty[MknodArgs], empty[CreateRes]},
	ProcRemove:      {"REMOVE", empty[DirOpArgs], empty[WccRes]},
	ProcRmdir:       {"RMDIR", empty[DirOpArgs], empty[WccRes]},
	ProcRename:      {"RENAME", empty[RenameArgs], empty[RenameRes]},
	ProcLink:        {"LINK", empty[LinkArgs], empty[LinkRes]},
	ProcReadDir:     {"READDIR", empty[ReadDirArgs], empty[ReadDirRes]},
	ProcReadDirPlus: {"READDIRPLUS", empty[ReadDirPlusArgs], empty[ReadDirPlusRes]},
	ProcFSStat:      {"FSSTAT", empty[HandleArgs], empty[FSStatRes]},
	ProcFSInfo:      {"FSINFO", empty[HandleArgs], empty[FSInfoRes]},
	ProcPathConf:    {"PATHCONF", empty[HandleArgs], empty[PathConfRes]},
	ProcCommit:      {"COMMIT", empty[CommitArgs], empty[CommitRes]},
}

func empty[T any]() Message { return any(new(T)).(Message) }

// String returns the RFC's name.
func (p Proc) String() string {
	if p < ProcEnd {
		return procs[p].name
	}
	return fmt.Sprintf("procedure %d", uint32(p))
}

// Message is the arguments or the results of a procedure.
type Message interface {
	Encode(e *xdr.Encoder)
	// Decode replaces the contents of the message. Errors are left in the decoder.
	Decode(d *xdr.Decoder)
}

// Result is the results of a procedure other than NULL.
type Result interface {
	Message
	Code() Status
}

// Void is the arguments and results of NULL (RFC 1813 §3.3.0).
type Void struct{}

// Encode implements Message.
func (*Void) Encode(*xdr.Encoder) {}

// Decode implements Message.
func (*Void) Decode(*xdr.Decoder) {}

// NewArgs returns empty arguments for a procedure, or nil if it does not exist.
func NewArgs(p Proc) Message {
	if p < ProcEnd {
		return procs[p].args()
	}
	return nil
}

// NewRes returns empty results for a procedure, or nil if it does not exist.
func NewRes(p Proc) Message {
	if p < ProcEnd {
		return procs[p].res()
	}
	return nil
}
