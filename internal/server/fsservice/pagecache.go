package fsservice

import (
	"errors"
	"iter"

	"bfsd/replica"
)

// CachePages implements replica.TreeService.
func (s *Service) CachePages(stored replica.PageStore, bytes uint64) {
	s.fs.CachePages(pageStore{stored}, bytes)
}

// pageStore adapts a replica's to fsstate's types.
type pageStore struct{ replica.PageStore }

// Mend implements fsstate.PageStore.
func (p pageStore) Mend(key []byte, digest [32]byte, why error) (node []byte, again bool) {
	return p.PageStore.Mend(key, digest, why)
}

// PageReads returns how many pages of files were read from the disk because they had left memory. It is safe on any goroutine.
func (s *Service) PageReads() uint64 { return s.fs.PageReads() }

// Try stops operations that need the disk: see fsstate.FS.Try.
func (s *Service) Try(run func()) (done bool) { return s.fs.Try(run) }

// Fork returns a copy of the service on which such operations run in the background.
func (s *Service) Fork(repair bool) replica.Service { return New(s.fs.Fork(repair), s.maxSkew) }

// Stored implements replica.TreeService.
func (s *Service) Stored(state replica.Snapshot) { State(state).Stored() }

var errEnough = errors.New("the file system wants no more")

// sequence makes an iterator of pairs, which notes an error and ends.
func sequence(pairs replica.Pairs, failed *error) iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) {
		err := pairs(func(key, value []byte) error {
			if !yield(key, value) {
				return errEnough
			}
			return nil
		})
		if !errors.Is(err, errEnough) {
			*failed = errors.Join(*failed, err)
		}
	}
}

// ResizePages changes the bytes of CachePages, if that was called. It is safe on any goroutine.
func (s *Service) ResizePages(bytes uint64) {
	if pages := s.fs.PageCache(); pages != nil {
		pages.Resize(bytes)
	}
}
