package put

import (
	"errors"
	"hash/maphash"
	"io"
	"io/fs"
	"slices"
	"sync"

	"bfsd/fsstate/fsop"
)

// eachName visits the names of a source's directory, once. A Check lists by other code than a copy,
// so a name that either of them overlooks is reported: as missing, or as only in the cluster.
func (r *run) eachName(s *source, visit func(name string)) error {
	next := s.readNames
	if r.Mode == Check {
		next = s.readRawNames
	}
	for {
		names, err := next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		for _, name := range names {
			if r.ctx.Err() != nil {
				return r.ctx.Err()
			}
			visit(name)
		}
	}
}

// entries is eachName with attributes, which are zero if they cannot be read.
func (r *run) entries(s *source, visit func(name string, a fsop.Attr)) error {
	return r.eachName(s, func(name string) {
		a, _ := s.lstat(name) // open fails in the same way
		visit(name, a)
	})
}

// nameSet has the sorted hashes of names. A collision only keeps an extra name until the next run,
// which has another seed.
type nameSet []uint64

var nameSeed = maphash.MakeSeed()

func (set nameSet) has(name string) bool {
	_, found := slices.BinarySearch(set, maphash.String(nameSeed, name))
	return found
}

// readNameSet lists a directory of the source to its end, and leaves its own listing unread.
func (r *run) readNameSet(s *source) (set nameSet, err error) {
	again, err := s.open(".", true)
	if err != nil {
		return nil, err
	}
	defer again.close()
	err = r.eachName(again, func(name string) { set = append(set, maphash.String(nameSeed, name)) })
	slices.Sort(set)
	return set, err
}

// sourceNames tells which names a directory of the source has. Lookups alone cannot: a source that
// ignores case, or normalizes Unicode, also finds a renamed file under its old name.
type sourceNames struct {
	source   *source
	listed   nameSet
	relisted func() (nameSet, error) // a later listing, made at most once
}

func (r *run) listNames(s *source) (*sourceNames, error) {
	listed, err := r.readNameSet(s)
	if err != nil {
		return nil, err
	}
	return &sourceNames{s, listed, sync.OnceValues(func() (nameSet, error) { return r.readNameSet(s) })}, nil
}

// hasDir reports whether an entry is a directory. The error is fs.ErrNotExist if the source lacks
// exactly this name.
func (n *sourceNames) hasDir(name string) (bool, error) {
	a, err := n.source.lstat(name)
	if n.listed.has(name) || errors.Is(err, fs.ErrNotExist) {
		return a.Type == fsop.TypeDirectory, err
	}
	// The name may be newer than the listing.
	relisted, listErr := n.relisted()
	if listErr != nil {
		return false, listErr
	}
	if !relisted.has(name) {
		return false, fs.ErrNotExist
	}
	return a.Type == fsop.TypeDirectory, err
}
