package put

import (
	"crypto/sha256"
	"fmt"
	"hash"

	"bfsd/fsstate/fsop"
)

const lostInodes = "hard links, because the source has no inode numbers; they become copies"

// inode identifies a file of the source. The ctime tells it from a later one with the same number.
type inode struct {
	device, number uint64
	ctime          fsop.Time
	digest         [sha256.Size]byte // of all that a copy gets; zero if the mount has unique inode numbers
}

// identify returns a value that two names share only if one copy is right for both.
func (r *run) identify(s *source) (inode, error) {
	id := inode{device: s.device, number: s.Ino, ctime: s.Ctime}
	if s.hasUniqueInodes {
		return id, nil
	}
	described := *s // s itself is described later, and only once
	if err := described.describe(); err != nil {
		return id, err
	}
	digest := sha256.New()
	fmt.Fprintln(digest, s.Type, s.Mode, s.Nlink, s.UID, s.GID, s.Size, s.Major, s.Minor, int64(s.Mtime))
	fmt.Fprintf(digest, "%q %q %q\n", described.link, string(described.lists.Access), described.xattrs)
	err := r.hashData(digest, s)
	digest.Sum(id.digest[:0])
	return id, err
}

// hashData writes the chunks of a file to a digest, with their offsets. It skips holes.
func (r *run) hashData(digest hash.Hash, s *source) error {
	if !s.hasData() {
		return nil
	}
	if err := s.openData(); err != nil {
		return err
	}
	data, free := buffer(min(s.Size, fsop.IOMax))
	defer free()
	for offset := s.nextData(0); offset < s.Size && r.ctx.Err() == nil; {
		chunk := data[:min(s.Size-offset, fsop.IOMax)]
		if err := s.read(chunk, offset); err != nil {
			return err
		}
		fmt.Fprintln(digest, offset)
		digest.Write(chunk)
		offset = s.nextData(offset + uint64(len(chunk)))
	}
	return r.ctx.Err()
}
