package follow

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"bfsd/internal/base/atomicfile"
	"bfsd/replica/auth"
	"bfsd/replica/epoch"
)

// The stored chain has one link a line. It is replaced as a whole, so readers need no lock and a
// crash tears nothing. Writers lock it and keep the links that they find, so it never shrinks.

var errNotStored = errors.New("storing the chain of epochs")

// stored has a file's links by epoch. There is a gap if cluster.toml was replaced by a later one.
type stored map[uint64]*epoch.Link

// parse returns the links before the first bad line, also with an error.
func parse(text []byte, cluster auth.ClusterID) (stored, error) {
	links, number := stored{}, 0
	for line := range bytes.Lines(text) {
		number++
		l, err := epoch.DecodeLink(bytes.TrimSpace(line))
		if err != nil {
			return links, damaged(fmt.Errorf("line %d: %w", number, err))
		}
		if l.Change.Cluster != cluster {
			return links, fmt.Errorf("it is of cluster %v, and cluster.toml of %v: give each cluster its own directory", l.Change.Cluster, cluster)
		}
		links[l.Change.Epoch] = l
	}
	return links, nil
}

func damaged(err error) error {
	return fmt.Errorf("it is damaged, or does not fit cluster.toml (%w): replace it by the copy of a current replica", err)
}

// extend adds the links to a chain, and returns how far it got also with an error.
func (s stored) extend(chain *epoch.Chain) (*epoch.Chain, error) {
	var order []uint64
	for e := chain.Missing(); e > 0 && s[e] != nil; e-- {
		order = append(order, e)
	}
	for _, e := range slices.Sorted(maps.Keys(s)) {
		if e > chain.Epoch() || e == 0 { // no link leads to epoch 0, which Restore says
			order = append(order, e)
		}
	}
	for _, e := range order {
		next, err := chain.Restore(s[e])
		if err != nil {
			return chain, damaged(err)
		}
		chain = next
	}
	return chain, nil
}

// load adds a file's links to a chain, and returns how far it got also with an error.
func load(path string, chain *epoch.Chain) (*epoch.Chain, error) {
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return chain, nil
	}
	if err != nil {
		return chain, fmt.Errorf("reading the chain of epochs: %w", err)
	}
	_ = syncName(path) // it fails on some read-only file systems, where nothing is to be synced
	links, unread := parse(text, chain.Cluster().ID)
	chain, err = links.extend(chain)
	if err = errors.Join(unread, err); err != nil {
		return chain, fmt.Errorf("reading the chain of epochs in %s: %w", path, err)
	}
	return chain, nil
}

// store adds a chain's links to a file.
func store(path string, chain *epoch.Chain) error {
	if err := atomicfile.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	locked, err := lock(path)
	if err != nil {
		return err
	}
	defer locked.Close()
	var text bytes.Buffer
	if _, err := text.ReadFrom(locked); err != nil {
		return err
	}
	links, err := parse(text.Bytes(), chain.Cluster().ID)
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	found := len(links)
	for _, l := range chain.Links() {
		if other := links[l.Change.Epoch]; other != nil && other.Begins() != l.Begins() {
			return fmt.Errorf("%s: %w", path, damaged(fmt.Errorf("it has another change to epoch %d", l.Change.Epoch)))
		}
		links[l.Change.Epoch] = l
	}
	if len(links) == found {
		return syncName(path)
	}
	text.Reset()
	for _, e := range slices.Sorted(maps.Keys(links)) {
		text.Write(links[e].Encode())
		text.WriteByte('\n')
	}
	return atomicfile.Replace(path, text.Bytes(), 0o644)
}

// syncName takes the last step of another process's write, which may have been killed before it.
func syncName(path string) error {
	return atomicfile.SyncDir(filepath.Dir(path))
}

// lockTimeout bounds the wait for another writer, which may be stopped.
const lockTimeout = 10 * time.Second

// lock opens and locks the file that has a name, and makes an empty one if there is none.
func lock(path string) (*os.File, error) {
	for began := time.Now(); time.Since(began) < lockTimeout; time.Sleep(2 * time.Millisecond) {
		f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o644) // NFS gives exclusive locks only to writers
		if err != nil {
			f, err = os.OpenFile(path, os.O_RDONLY|os.O_CREATE, 0o644) // another user's file can still be replaced
		}
		if err != nil {
			return nil, err
		}
		busy := errors.Is(unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB), unix.EWOULDBLOCK) // some file systems have no locks
		if !busy && stillNamed(f) {
			return f, nil
		}
		f.Close()
	}
	return nil, fmt.Errorf("another process has locked %s for %v", path, lockTimeout)
}

// stillNamed reports whether no writer has replaced a file since it was opened.
func stillNamed(f *os.File) bool {
	opened, err1 := f.Stat()
	named, err2 := os.Stat(f.Name())
	return err1 == nil && err2 == nil && os.SameFile(opened, named)
}
