package clusterdir

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2"
	"golang.org/x/sys/unix"

	"bfsd/internal/base/atomicfile"
	"bfsd/replica/auth"
)

// Erase erases the keys up to an epoch, except the one with which the replica stands in it. The
// link to that epoch must be on disk. Files that it cannot erase appear in OldKeys.
func (k *ReplicaKeys) Erase(number uint64, s Standing) error {
	k.writing.Lock()
	defer k.writing.Unlock()
	k.erased = number
	if number == 0 {
		return nil
	}
	h := k.now()
	spent := h.given != nil && (s.Role == Retired || s.Key.Key.Public() != h.given.public)
	next := past{h.past.Spent, s.Entry}
	switch {
	case spent:
		next.Spent = h.given.public
	case h.given != nil:
		next.Spent = auth.PublicKey{}
	default: // somebody may have deleted it first: any file that appears there is new
		next.Spent = cmp.Or(next.Spent, s.Entry.Key)
	}
	if next != h.past {
		text, err := json.Marshal(next)
		if err == nil {
			err = atomicfile.Replace(k.path(pastFile), append(text, '\n'), 0o644)
		}
		if err != nil {
			return fmt.Errorf("recording which keys are old: %w", err)
		}
		h.past = next
	}
	var err error
	if s.Role == Retired && len(h.made) > 0 { // the next join key here may be for another machine
		err = removeIfThere(filepath.Join(k.dir, upFile))
	}
	if spent {
		err = errors.Join(err, h.erase(*h.given))
		h.given = nil
	}
	entries, _ := os.ReadDir(k.dir)
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), ".key.epoch-") { // a crash has left atomicfile's copy
			err = errors.Join(err, shred(filepath.Join(k.dir, e.Name())))
		} else if key, ok := k.replaced(e.Name()); ok && key.public != s.Entry.Key {
			err = errors.Join(err, h.erase(key))
		}
	}
	k.held.Store(&h)
	return errors.Join(err, k.eraseMade(func(key storedKey) bool { return key.epoch <= number && key.path != s.KeyFile }))
}

// replaced recognises a key of this replica that bfsd init --replace has set aside, unless it is
// among the OldKeys already. Only the header counts, because it may have another passphrase.
func (k *ReplicaKeys) replaced(name string) (key storedKey, ok bool) {
	key.path = filepath.Join(k.dir, name)
	if !strings.HasPrefix(name, "key.replaced-") || slices.Contains(k.OldKeys(), key.path) {
		return key, false
	}
	var header struct {
		Cluster   auth.ClusterID
		Principal string
		Public    auth.PublicKey
	}
	if text, err := os.ReadFile(key.path); err != nil || toml.Unmarshal(text, &header) != nil {
		return key, false
	}
	key.public = header.Public
	return key, header.Cluster == k.cluster && header.Principal == k.principal().String()
}

// eraseMade needs k.writing.
func (k *ReplicaKeys) eraseMade(old func(storedKey) bool) (err error) {
	h := k.now()
	for _, key := range h.made {
		if old(key) {
			err = errors.Join(err, h.erase(key))
		}
	}
	h.made = slices.DeleteFunc(slices.Clone(h.made), old)
	k.held.Store(&h)
	return err
}

func (h *heldKeys) erase(key storedKey) error {
	if !key.onDisk() {
		return nil
	}
	err := shred(key.path)
	if err != nil {
		h.left = append(slices.Clip(h.left), storedKey{public: key.public, path: key.path})
	}
	return err
}

// onDisk is false if the file is gone, or somebody has put another key there.
func (s *storedKey) onDisk() bool {
	text, err := os.ReadFile(s.path)
	if err != nil {
		return !errors.Is(err, os.ErrNotExist)
	}
	return bytes.Contains(text, []byte(s.public.String()))
}

// OldKeys returns the files that Erase could not erase, and that nobody else has deleted since.
func (k *ReplicaKeys) OldKeys() (paths []string) {
	for _, key := range k.now().left {
		if key.onDisk() {
			paths = append(paths, key.path)
		}
	}
	return paths
}

// shred removes a file, and then overwrites it, so that a crash leaves no damaged key file. Disks
// and file systems that do not write in place may keep the bytes.
func shred(path string) error {
	path, err := filepath.EvalSymlinks(path)
	if err != nil {
		return err
	}
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	writable := err == nil
	if writable {
		defer f.Close()
	}
	if err := os.Remove(path); err != nil {
		return err
	}
	if err := Sync(filepath.Dir(path)); err != nil || !writable {
		return err
	}
	var stat unix.Stat_t
	if err := unix.Fstat(int(f.Fd()), &stat); err != nil || stat.Nlink > 0 {
		return err
	}
	_, err = f.Write(make([]byte, stat.Size))
	return errors.Join(err, f.Sync())
}

// Sync makes the names in a directory durable.
func Sync(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	return f.Sync()
}
