package nfs

import (
	"encoding/binary"
	"slices"

	"bfsd/fsstate"
	"bfsd/nfs/nfs3"
)

// handleSize is the length of a file handle: see AppendHandle.
const handleSize = 24

// AppendHandle appends a file handle: cluster id, inode number and generation, 8 bytes each, big-endian. It is valid for ever, on
// every server of a cluster.
func AppendHandle(b []byte, cluster [8]byte, h fsstate.Handle) nfs3.FH {
	b = append(b, cluster[:]...)
	b = binary.BigEndian.AppendUint64(b, h.Ino)
	return binary.BigEndian.AppendUint64(b, h.Gen)
}

// ParseHandle decodes a file handle. It returns false if the handle is not from this cluster; the file system
// checks whether the object still exists (ESTALE).
func ParseHandle(fh nfs3.FH, cluster [8]byte) (fsstate.Handle, bool) {
	if len(fh) != handleSize || [8]byte(fh[:8]) != cluster {
		return fsstate.Handle{}, false
	}
	return fsstate.Handle{Ino: binary.BigEndian.Uint64(fh[8:]), Gen: binary.BigEndian.Uint64(fh[16:])}, true
}

func (s *Server) fh(h fsstate.Handle) nfs3.FH {
	return AppendHandle(make([]byte, 0, handleSize), s.cfg.ClusterID, h)
}

func (s *Server) handle(fh nfs3.FH) (fsstate.Handle, bool) { return ParseHandle(fh, s.cfg.ClusterID) }

// notOurs is the status for handles of which one is not from this cluster. Those of the right length are from another, such as the one
// that was here before: programs know ESTALE, but Linux shows BADHANDLE as "Unknown error 521".
func notOurs(handles ...nfs3.FH) nfs3.Status {
	if slices.ContainsFunc(handles, func(fh nfs3.FH) bool { return len(fh) != handleSize }) {
		return nfs3.ErrBadHandle
	}
	return nfs3.ErrStale
}
