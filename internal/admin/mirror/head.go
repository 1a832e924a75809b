package mirror

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"bfsd/fsstate/fsop"
	"bfsd/internal/base/atomicfile"
	"bfsd/internal/base/tree"
)

const (
	format  = 1
	headMax = 128 << 20 // bytes: the longest chain of a backup fits
)

// headFiles are written in this order, so the first that is whole is the newest.
var headFiles = []string{"head", "head.copy"}

// State identifies a whole state, and has what proves it.
type State struct {
	Sequence    uint64    `json:"sequence"`
	Root        tree.Ref  `json:"root"`
	Taken       time.Time `json:"taken"` // it has all that was acknowledged before
	Certificate [][]byte  `json:"certificate"`
	Chain       []byte    `json:"chain"`
	ClusterFile []byte    `json:"cluster_file"`
}

// head is the stored record. One that release 0.5 has written ends with Mark.
type head struct {
	Format   int       `json:"format"`
	State    *State    `json:"state"`    // nil until the first one is whole
	Draft    tree.Ref  `json:"draft"`    // the state, with what has arrived and without what is damaged
	Cursor   tree.Key  `json:"cursor"`   // where the next scrub begins
	Scrubbed time.Time `json:"scrubbed"` // when the last one ended
	Garbage  int64     `json:"garbage"`  // bytes that Compact has left
	Mark     mark      `json:"mark"`     // of the run that brought the state

	Refused bool    `json:"refused,omitempty"` // the cluster went back
	Pruned  uint64  `json:"pruned,omitempty"`  // bytes of damage that were taken out of Draft
	Damaged uint64  `json:"damaged,omitempty"` // the largest Pruned since the last Commit
	Log     *extent `json:"log,omitempty"`     // what the segments held at this save
	Search  *scan   `json:"search,omitempty"`  // an unfinished search for missing nodes
	Scrub   *scan   `json:"scrub,omitempty"`   // an unfinished scrub
}

// ErrNoState says that a directory is no mirror, or that no run has ended yet.
var ErrNoState = errors.New("bfsd mirror has not completed a run there")

// readHead fails with ErrNoState if there is none.
func readHead(dir string) (h head, err error) {
	err = ErrNoState
	for _, name := range headFiles {
		h, failure := readHeadFile(filepath.Join(dir, name))
		switch {
		case failure == nil, errors.Is(failure, fsop.ErrTooOld):
			return h, failure
		case !errors.Is(failure, fs.ErrNotExist):
			err = failure
		}
	}
	return h, err
}

func readHeadFile(path string) (h head, err error) {
	f, err := os.OpenFile(path, readOnly, 0)
	if err != nil {
		return h, err
	}
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(f, headMax))
	if err != nil {
		return h, err
	}
	_, text, _ := bytes.Cut(b, []byte("\n"))
	whole := bytes.Equal(b, withSum(text))
	err = json.Unmarshal(text, &h) // it sets Format even if a later format has changed other fields
	if whole && h.Format > format {
		return h, fmt.Errorf("it has format %d, and this bfsd reads format %d: %w", h.Format, format, fsop.ErrTooOld)
	}
	if !whole || err != nil || h.Format != format {
		return h, fmt.Errorf("%w in both head and head.copy; make a new mirror in another directory", tree.ErrDamaged)
	}
	return h, nil
}

func withSum(text []byte) []byte { return fmt.Appendf(nil, "%x\n%s", sha256.Sum256(text), text) }

// save makes the log durable, and then the head.
func (m *Mirror) save() error {
	m.head.Log = new(m.log.upTo(m.log.end))
	text, err := json.Marshal(&m.head)
	if err == nil {
		err = m.log.sync()
	}
	for _, name := range headFiles {
		if err == nil {
			err = atomicfile.Replace(filepath.Join(m.dir, name), withSum(text), 0o600)
		}
	}
	m.saved = time.Now()
	return err
}

// Newest returns the state of a mirror. It takes no lock.
func Newest(dir string) (*State, error) {
	h, err := readHead(dir)
	if err == nil && h.State == nil {
		err = ErrNoState
	}
	return h.State, err
}

// Health is what is known to be wrong with a mirror.
type Health struct {
	Refused bool   // its cluster went back
	Damaged uint64 // bytes that were found damaged or missing, and that no run has repaired yet
}

// ReadHealth returns the health of a mirror. It takes no lock.
func ReadHealth(dir string) (Health, error) {
	h, err := readHead(dir)
	return h.health(), err
}

func (h *head) health() Health { return Health{h.Refused, h.Damaged} }
