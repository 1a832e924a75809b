package gonfs

import (
	"io/fs"

	gonfsfile "github.com/willscott/go-nfs/file"

	"bfsd/nfs/billyfs"
)

// modeBits are the permissions of POSIX. os.FileMode has those beyond rwxrwxrwx in other places.
const modeBits = 0o7777

// info is an object's os.FileInfo, as go-nfs needs it.
type info struct{ *billyfs.Info }

// Mode implements os.FileInfo. It has the set-id and sticky bits at their POSIX positions, because go-nfs sends the low bits
// unchanged.
func (i *info) Mode() fs.FileMode { return i.Info.Mode().Type() | fs.FileMode(i.Attr.Mode&modeBits) }

// Sys implements os.FileInfo. go-nfs finds owner, links, device and file id there.
func (i *info) Sys() any {
	return &gonfsfile.FileInfo{
		Nlink: i.Attr.Nlink, UID: i.Attr.UID, GID: i.Attr.GID,
		Major: i.Attr.Major, Minor: i.Attr.Minor, Fileid: i.Attr.Ino,
	}
}
