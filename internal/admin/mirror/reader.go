package mirror

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"syscall"

	"bfsd/internal/base/tree"
)

const readersFile = "readers"

var errRepairable = fmt.Errorf("%w; while the cluster runs, bfsd mirror --verify fetches it again; otherwise bfsd backup create --mirror saves the rest", tree.ErrDamaged)

// Reader reads the state that a mirror had when it was opened, while a writer may go on. It changes
// nothing. Only one goroutine may use it.
type Reader struct {
	State

	log  *segments
	lock *os.File
}

// OpenReader opens a mirror's state.
func OpenReader(dir string) (*Reader, error) {
	// A copy of the directory may lack the file, or locks. Then no writer runs there.
	lock, err := os.OpenFile(filepath.Join(dir, readersFile), readOnly, 0)
	if err == nil {
		_ = syscall.Flock(int(lock.Fd()), syscall.LOCK_SH)
	}
	state, err := Newest(dir)
	if err != nil {
		lock.Close()
		return nil, err
	}
	return &Reader{*state, newSegments(dir), lock}, nil
}

// Close lets the writer free the state.
func (r *Reader) Close() {
	r.log.close()
	r.lock.Close()
}

// Pairs verifies the state, and yields its pairs in key order, each with the place of its value.
// Damage is reported as tree.ErrDamaged, possibly after later pairs.
func (r *Reader) Pairs(yield func(k tree.Key, value []byte, at int64) error) error {
	left, err := tree.InLog(unchanging{r.log}).Walk(r.Root, tree.Visitor{
		Node: func(tree.Ref, tree.Key, tree.Key) tree.Visit { return tree.Verify },
		Pair: yield,
	})
	if err == nil && left != r.Root {
		return errRepairable
	}
	return err
}

// zerosAt is a place beyond every log, where a Reader has zeros.
const zerosAt = 1 << 62

// ReadAt reads the values at the places that Pairs and Remains give.
func (r *Reader) ReadAt(b []byte, at int64) (int, error) {
	if at == zerosAt {
		clear(b)
		return len(b), nil
	}
	return r.log.ReadAt(b, at)
}

// Remains is Pairs for a damaged state. It tells lost of each gap, and yields zeros for a lost page.
// The root does not prove the pairs: see tree.Logged.Salvage.
func (r *Reader) Remains(yield func(k tree.Key, value []byte, at int64) error, lost func(tree.Gap)) error {
	return tree.InLog(unchanging{r.log}).Salvage(r.Root, yield, func(g tree.Gap) error {
		lost(g)
		if g.Page == 0 {
			return nil
		}
		return yield(g.First, make([]byte, g.Page), zerosAt)
	})
}

// unchanging is a tree.Log for a walk that moves nothing, and so writes only after damage.
type unchanging struct{ io.ReaderAt }

// Append implements tree.Log.
func (unchanging) Append([]byte) (int64, error) { return 0, errRepairable }
