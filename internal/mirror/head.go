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

	"bfsd/internal/tree"
	"bfsd/replica/auth/atomicfile"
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

type head struct {
	Format   int       `json:"format"`
	State    *State    `json:"state"`    // nil until the first one is whole
	Draft    tree.Ref  `json:"draft"`    // the state, with what has arrived and without what is damaged
	Cursor   tree.Key  `json:"cursor"`   // where Scrub goes on
	Scrubbed time.Time `json:"scrubbed"` // when it last ran
	Garbage  int64     `json:"garbage"`  // bytes that Compact has left
	Mark     mark      `json:"mark"`     // of the run that brought the state
}

// ErrNoState says that a directory is no mirror, or that no run has ended yet.
var ErrNoState = errors.New("bfsd mirror has not completed a run there")

// readHead fails with ErrNoState if there is none.
func readHead(dir string) (h head, err error) {
	err = ErrNoState
	for _, name := range headFiles {
		h, failure := readHeadFile(filepath.Join(dir, name))
		switch {
		case failure == nil && h.Format != format:
			return h, fmt.Errorf("it has format %d, and this bfsd reads format %d: use a newer release", h.Format, format)
		case failure == nil:
			return h, nil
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
	if _, text, _ := bytes.Cut(b, []byte("\n")); !bytes.Equal(b, withSum(text)) || json.Unmarshal(text, &h) != nil {
		return h, fmt.Errorf("%w in both head and head.copy; make a new mirror in another directory", tree.ErrDamaged)
	}
	return h, nil
}

func withSum(text []byte) []byte { return fmt.Appendf(nil, "%x\n%s", sha256.Sum256(text), text) }

// save makes the log durable, and then the head.
func (m *Mirror) save() error {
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
