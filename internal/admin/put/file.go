package put

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"sync"
	"syscall"

	"bfsd/fsstate/fsop"
	"bfsd/nfs/billyfs"
)

// linked is the copy of a file that its names within one boundary share.
type linked struct {
	within boundary
	handle fsop.Handle
}

const lostLinks = "hard links between exports or quotas, or over 65,000 to a file; they become copies"

// links remembers the files that have several names. A shard stays locked while one of its files
// is copied, so that the other names wait for the copy.
type links struct {
	shards [1024]struct {
		sync.Mutex
		copies map[inode][]linked
	}

	mu      sync.Mutex
	claimed map[uint64]bool // by the target's inode number
}

// claim reports whether a file of the target is not yet the copy of another file of the source.
func (l *links) claim(a *fsop.Attr) bool {
	if a.Nlink == 1 {
		return true
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	free := !l.claimed[a.Ino]
	l.claimed[a.Ino] = true
	return free
}

// file copies anything but a directory. old is nil, or has the source's type.
func (r *run) file(at place, s *source, old *fsop.Attr) error {
	if s.Nlink > 1 && s.Ino == 0 {
		r.tellLosses(at, lostInodes)
	}
	if s.Nlink <= 1 || s.Ino == 0 {
		_, err := r.firstName(at, s, old)
		return err
	}
	within, err := r.boundaryOf(at.dir)
	if err != nil {
		return err
	}
	id, err := r.identify(s)
	if err != nil {
		return err
	}
	shard := &r.links.shards[s.Ino%uint64(len(r.links.shards))]
	shard.Lock()
	for _, c := range shard.copies[id] {
		isLinked := old != nil && handle(old) == c.handle // perhaps before the exports or quotas were made
		if isLinked || c.within == within {
			shard.Unlock()
			return r.furtherName(at, s, old, c.handle)
		}
	}
	defer shard.Unlock()
	if len(shard.copies[id]) > 0 {
		r.tellLosses(at, lostLinks)
	}
	first, err := r.firstName(at, s, old)
	if err != nil {
		return err
	}
	if shard.copies == nil {
		shard.copies = map[inode][]linked{}
	}
	shard.copies[id] = append(shard.copies[id], linked{within, first})
	return nil
}

func (r *run) furtherName(at place, s *source, old *fsop.Attr, first fsop.Handle) error {
	var err error
	switch {
	case old != nil && handle(old) == first:
		return nil
	case r.Mode == Check:
		return errors.New("the hard link is missing")
	case r.Mode == DryRun:
		r.need(at, 0, 0)
	default:
		err = r.install(at, s, old, func(at place) error {
			return r.do(&fsop.Link{Object: first, Dir: at.dir.target, Name: at.name})
		})
	}
	if errors.Is(err, syscall.EXDEV) || errors.Is(err, syscall.EMLINK) {
		r.tellLosses(at, lostLinks)
		_, err = r.firstName(at, s, old)
	} else if err == nil {
		r.Changed.add(1, 0)
	}
	return err
}

// firstName returns the handle of the file's copy, which is zero if a DryRun would make one.
func (r *run) firstName(at place, s *source, old *fsop.Attr) (h fsop.Handle, err error) {
	if err := r.describe(at, s, old); err != nil {
		return h, err
	}
	difference, changes, err := r.compare(s, old)
	switch {
	case err != nil:
		return h, err
	case difference == "" && len(changes) == 0:
		return handle(old), nil
	case difference == "":
		return handle(old), r.update(at, s, changes)
	case r.Mode != Copy:
		return h, r.differs(at, s, difference)
	}
	err = r.install(at, s, old, func(at place) (err error) {
		h, err = r.write(at, s)
		return err
	})
	if err == nil {
		r.Changed.add(1, 0)
	}
	return h, err
}

// compare says why a file must be copied anew, or else returns the changes that its copy needs.
func (r *run) compare(s *source, old *fsop.Attr) (difference string, changes []fsop.Args, err error) {
	switch {
	case old == nil:
		return "missing", nil, nil
	case old.Size != s.Size || old.Mtime != s.Mtime || old.Major != s.Major || old.Minor != s.Minor:
		return "the size or time differs", nil, nil
	case s.Type == fsop.TypeSymlink:
		link, err := billyfs.Caller(r.call).ReadLink(handle(old))
		if err != nil || link != s.link {
			return "the link's target differs", nil, err
		}
	case s.Type == fsop.TypeRegular && r.Mode == Check:
		same, err := r.sameData(s, handle(old))
		if err != nil || !same {
			return "the contents differ, though size and time do not; remove the copy, or no run replaces it", nil, err
		}
	}
	changes, err = r.changes(s, old)
	// A user may have linked or moved another's file here, or have rewritten a program.
	mayChange := old.Nlink == 1 && old.UID == s.UID && s.Mode&setID == 0
	if err != nil || (len(changes) > 0 && !mayChange) {
		return errAttributes.Error(), nil, err
	}
	if !r.links.claim(old) {
		return "the copy is a hard link to another file", nil, nil
	}
	return "", changes, nil
}

// install has build make a file, which then replaces old in one step. The temporary name is the
// same in each run, so that the next one removes what a killed one has left.
func (r *run) install(at place, s *source, old *fsop.Attr, build func(place) error) error {
	at.dir.touched.Store(true)
	if old == nil {
		return build(at)
	}
	if old.UID == 0 && old.Mode == 0 && old.Mtime == old.Ctime { // unfinished, and not worth its space
		if err := r.do(&fsop.Remove{Dir: at.dir.target, Name: at.name}); errors.Is(err, errSealed) {
			return err
		}
		return build(at)
	}
	temporary := place{at.dir, fmt.Sprintf(".bfsd-put-%.16x", sha256.Sum256([]byte(at.name)))}
	err := build(temporary)
	if errors.Is(err, syscall.EEXIST) {
		r.discard(temporary, s)
		err = build(temporary)
	}
	if err != nil {
		return err
	}
	err = r.do(&fsop.Rename{FromDir: at.dir.target, FromName: temporary.name, ToDir: at.dir.target, ToName: at.name})
	if errors.Is(err, errSealed) {
		r.discard(temporary, s) // before it is sealed, too
	}
	return err
}

// write makes a complete copy under a new name, or none.
func (r *run) write(at place, s *source) (fsop.Handle, error) {
	set := s.settings()
	if s.hasData() {
		set = fsop.SetAttrs{UID: new(uint32), Mode: new(uint32), ACL: new(fsop.ACL)}
	}
	made, err := r.create(at, s, set)
	if err != nil {
		return fsop.Handle{}, err
	}
	changes, err := r.changes(s, made)
	if err == nil && s.hasData() {
		err = r.writeData(s, handle(made))
	}
	if err == nil {
		err = r.apply(s, changes)
	}
	if err != nil {
		r.discard(at, s)
	}
	return handle(made), err
}

// differs handles a file that a Copy would make, in the other modes.
func (r *run) differs(at place, s *source, difference string) error {
	if r.Mode == Check {
		return errors.New(difference)
	}
	data, err := s.dataSpace()
	r.Changed.add(1, 0)
	r.need(at, 1, data+s.attrSpace())
	return err
}

// need counts a name and its file as docs/quotas.md does. A file that is replaced frees nothing,
// because a snapshot may have it.
func (r *run) need(at place, inodes, bytes uint64) {
	if r.Mode == DryRun {
		r.Need.add(inodes, 32+uint64(len(at.name))+bytes)
	}
}
