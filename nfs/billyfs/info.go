package billyfs

import (
	"io/fs"
	"math"
	"time"

	"bfsd/fsstate/fsop"
)

// Info is an object's fs.FileInfo.
type Info struct {
	Base string
	Attr fsop.Attr
}

var types = map[fsop.FileType]fs.FileMode{
	fsop.TypeDirectory: fs.ModeDir,
	fsop.TypeSymlink:   fs.ModeSymlink,
	fsop.TypeBlock:     fs.ModeDevice,
	fsop.TypeChar:      fs.ModeDevice | fs.ModeCharDevice,
	fsop.TypeSocket:    fs.ModeSocket,
	fsop.TypeFIFO:      fs.ModeNamedPipe,
}

// specialBits are those that POSIX has from 01000 upwards.
var specialBits = []fs.FileMode{fs.ModeSticky, fs.ModeSetgid, fs.ModeSetuid}

func posixMode(mode fs.FileMode) *uint32 {
	bits := uint32(mode.Perm())
	for i, special := range specialBits {
		if mode&special != 0 {
			bits |= 0o1000 << i
		}
	}
	return &bits
}

// Name implements fs.FileInfo.
func (i *Info) Name() string { return i.Base }

// Size implements fs.FileInfo.
func (i *Info) Size() int64 { return int64(min(i.Attr.Size, math.MaxInt64)) }

// Mode implements fs.FileInfo.
func (i *Info) Mode() fs.FileMode {
	mode := types[i.Attr.Type] | fs.FileMode(i.Attr.Mode).Perm()
	for n, special := range specialBits {
		if i.Attr.Mode&(0o1000<<n) != 0 {
			mode |= special
		}
	}
	return mode
}

// ModTime implements fs.FileInfo.
func (i *Info) ModTime() time.Time { return time.Unix(0, int64(i.Attr.Mtime)) }

// IsDir implements fs.FileInfo.
func (i *Info) IsDir() bool { return i.Attr.Type == fsop.TypeDirectory }
