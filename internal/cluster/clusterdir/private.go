package clusterdir

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
)

// KeepKeysPrivate undoes what Kubernetes does to the keys that a replica has made in its data
// directory. For a pod's fsGroup, the kubelet makes the directory setgid, and lets that group read
// and write all files. A key that is open in any other way stays so, and ReadReplicaKeys refuses it.
func KeepKeysPrivate(dir string, log *slog.Logger) error {
	group, ok := fsGroup(dir)
	if !ok {
		return nil
	}
	entries, _ := os.ReadDir(dir) // Lock reports a directory that cannot be used
	for _, e := range entries {
		if !strings.HasPrefix(e.Name(), "key.epoch-") || !e.Type().IsRegular() {
			continue
		}
		if err := closeToGroup(filepath.Join(dir, e.Name()), group, log); err != nil {
			return fmt.Errorf("keeping the replica's key private: %w", err)
		}
	}
	return nil
}

// fsGroup returns the group of a directory that looks like a volume of this process's pod.
func fsGroup(dir string) (group uint32, ok bool) {
	const marks = syscall.S_ISGID | 0o770
	var stat syscall.Stat_t
	if syscall.Stat(dir, &stat) != nil || stat.Mode&marks != marks {
		return 0, false
	}
	groups, _ := os.Getgroups() // then only the primary group counts
	return stat.Gid, slices.Contains(append(groups, os.Getegid()), int(stat.Gid))
}

// closeToGroup works on the open file, because the group could put another in its place.
func closeToGroup(path string, group uint32, log *slog.Logger) error {
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NOFOLLOW, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	stat, ok := info.Sys().(*syscall.Stat_t)
	if !ok || info.Mode() != 0o660 || stat.Gid != group || int(stat.Uid) != os.Geteuid() {
		return nil
	}
	if err := f.Chmod(0o600); err != nil {
		return err
	}
	log.Warn("made a key private that its volume's group could read; unless that is a pod's fsGroup, run bfsd member replace for this replica",
		"file", path, "group", group)
	return nil
}

// KeepStorePrivate removes other users' access to the store in a replica's data directory, and to damaged stores set
// aside there. Earlier releases made them world-readable, and they contain users' files. The directory around them
// keeps its mode, as its pid file is for others too.
func KeepStorePrivate(dir string, log *slog.Logger) error {
	stores, err := filepath.Glob(filepath.Join(dir, "store.*-*"))
	if err != nil {
		return fmt.Errorf("looking for stores in %s: %w", dir, err)
	}
	for _, path := range append(stores, filepath.Join(dir, "store")) {
		info, err := os.Stat(path)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return fmt.Errorf("checking the permissions of %s: %w", path, err)
		}
		const group, others = 0o070, 0o007
		chosen := info.Mode()&fs.ModeSetgid != 0 // a setgid bit means that the group was chosen on purpose, as Kubernetes does at each start
		if !info.IsDir() || info.Mode().Perm()&others == 0 && (chosen || info.Mode().Perm()&group == 0) {
			continue
		}
		if err := os.Chmod(path, info.Mode()&^(group|others)); err != nil {
			log.Error("other users of this machine can read the store, and with it all files; making it private failed: make the replica's user its owner, or run chmod -R go= on it",
				"store", path, "mode", info.Mode(), "err", err)
			continue
		}
		log.Warn("made the store private: other users of this machine could read the files in it", "store", path, "mode", info.Mode())
	}
	return nil
}
