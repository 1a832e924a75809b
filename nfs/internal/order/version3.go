package order

import (
	"bfsd/nfs/nfs3"
	"bfsd/nfs/rpc"
	"bfsd/nfs/xdr"
)

// Version3 returns the claims of a call of NFS version 3. A malformed call has none.
func Version3(call *rpc.Call) (c Claims) {
	proc := nfs3.Proc(call.Proc)
	changes := proc == nfs3.ProcSetAttr || (proc >= nfs3.ProcWrite && proc <= nfs3.ProcLink)
	if !changes {
		return c
	}
	args := nfs3.NewArgs(proc)
	d := xdr.NewDecoder(call.Args)
	args.Decode(d)
	if d.Err() != nil {
		return c
	}
	switch a := args.(type) {
	case *nfs3.SetAttrArgs:
		c.SetAttr(File(a.Object))
	case *nfs3.WriteArgs:
		c.Data(File(a.File), a.Offset, len(a.Data))
	case *nfs3.CreateArgs:
		if Truncates(a) {
			c.Unlink(entry(a.Where))
		} else {
			c.Create(entry(a.Where))
		}
	case *nfs3.MkdirArgs:
		c.Create(entry(a.Where))
	case *nfs3.SymlinkArgs:
		c.Create(entry(a.Where))
	case *nfs3.MknodArgs:
		c.Create(entry(a.Where))
	case *nfs3.LinkArgs:
		c.Create(entry(a.Link))
	case *nfs3.DirOpArgs: // REMOVE and RMDIR
		c.Unlink(entry(*a))
	case *nfs3.RenameArgs:
		c.Unlink(entry(a.From))
		c.Unlink(entry(a.To))
	}
	return c
}

// Truncates reports whether a CREATE sets the size of a file that exists.
func Truncates(a *nfs3.CreateArgs) bool { return a.Mode == nfs3.Unchecked && a.Attr.Size != nil }

func entry(a nfs3.DirOpArgs) Object { return File(a.Dir).Entry(a.Name) }
