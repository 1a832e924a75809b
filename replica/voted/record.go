package voted

import (
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"

	"bfsd/internal/base/atomicfile"
	"bfsd/replica/store"
)

// recordMax bounds a record, in bytes.
const recordMax = 4 << 10

// record names a store in an epoch. The zero value is no record.
type record struct {
	Owner string `json:"owner"` // the cluster and the replica
	Store string `json:"store"` // its identity, in hex
	Epoch uint64 `json:"epoch"`
}

func recordOf(s *store.Store) record {
	owner, id := s.Identity()
	return record{Owner: string(owner), Store: hex.EncodeToString(id), Epoch: s.Epoch()}
}

// read takes a missing or damaged file for no record.
func read(path string) record {
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, 0)
	if err != nil {
		return record{}
	}
	defer f.Close()
	var r record
	err = json.NewDecoder(io.LimitReader(f, recordMax)).Decode(&r)
	if err != nil {
		return record{}
	}
	return r
}

// Record notes durably in a file that the replica votes with s. An equal record costs no write. A
// read-only directory, as a container has for its key, gets none.
func Record(path string, s *store.Store) error {
	r := recordOf(s)
	if read(path) == r {
		return nil
	}
	text, err := json.Marshal(r)
	if err != nil {
		return err
	}
	err = atomicfile.Replace(path, append(text, '\n'), 0o644)
	if err == nil || errors.Is(err, syscall.EROFS) || errors.Is(err, fs.ErrPermission) {
		return nil
	}
	_ = os.Remove(path) // a full disk must not keep the name of an outdated store
	return fmt.Errorf("recording the store with which the replica votes: %w", err)
}

// Elsewhere returns a record or an old store which shows that the replica has voted with another
// store than s, in the epoch of s or later; "" if none does. dir is the directory of s on disk.
// An unreadable old store shows nothing: it may be that of the cluster before a restore.
func Elsewhere(disk vfs.FS, dir string, s *store.Store, records []string) (string, error) {
	own := recordOf(s)
	precedes := func(r record) bool {
		return r.Owner == own.Owner && r.Store != own.Store && r.Epoch >= own.Epoch
	}
	for _, path := range records {
		if precedes(read(path)) {
			return path, nil
		}
	}
	paths, err := store.Retired(disk, dir)
	if err != nil {
		return "", err
	}
	for _, path := range paths {
		old, err := examine(disk, path, record{})
		if err == nil && old.voted && precedes(old.record) {
			return path, nil
		}
	}
	return "", nil
}
