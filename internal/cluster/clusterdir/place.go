package clusterdir

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"bfsd/internal/base/terminal"
	"bfsd/replica/auth"
	"bfsd/replica/config"
	"bfsd/replica/wire"
)

// Place is where a command line puts a replica. A replica with its key but without its store has
// forgotten all files, and a quorum of such replicas stops the cluster. So each start is
// recorded beside the key, and Check compares the next one with it.
type Place struct {
	Cluster *config.Cluster
	Config  string // path of cluster.toml
	ID      wire.ReplicaID
	Dir     string         // the data directory
	KeyFile string         // the given key; a change of replicas erases it
	Key     auth.PublicKey // in that file; zero if it is gone or was not read
}

// DefaultPlace is that of a replica without --dir and --key: replica-I beside cluster.toml.
func DefaultPlace(cluster *config.Cluster, configPath string, id wire.ReplicaID) Place {
	home := Replica(filepath.Dir(configPath), id)
	return Place{Cluster: cluster, Config: configPath, ID: id, Dir: home, KeyFile: filepath.Join(home, "key")}
}

// recordPath names the cluster, because one that is made from a backup may get the directory.
func (p Place) recordPath() string {
	return filepath.Join(filepath.Dir(p.KeyFile), fmt.Sprintf("started-%d-%v", p.ID, p.Cluster.ID))
}

// Voted is the file in a data directory that names the store with which the replica last voted.
func Voted(dir string) string { return filepath.Join(dir, "voted") }

// VotedFiles returns that file, and a copy beside the key, which outlives the data's disk.
func (p Place) VotedFiles() []string {
	files := []string{Voted(p.Dir)}
	keyDir := filepath.Dir(p.KeyFile)
	key, err := os.Stat(p.KeyFile)
	if err != nil || !key.Mode().IsRegular() || sameDir(keyDir, p.Dir) {
		return files
	}
	return append(files, fmt.Sprintf("%s-%d", Voted(keyDir), p.ID))
}

// last returns the record of the last start, with an absolute Dir. A replica with another key is a
// replacement, which has never started.
func (p Place) last() (s started, ok bool) {
	s, ok = readStarted(p.recordPath())
	replaced := p.Key != auth.PublicKey{} && p.Key != s.Key
	if !ok || replaced {
		return started{}, false
	}
	if !filepath.IsAbs(s.Dir) {
		s.Dir = absolute(filepath.Dir(p.KeyFile))
	}
	return s, true
}

// Record notes that the replica starts here with these further flags. The process must have locked
// Dir. Nothing is recorded beside a key that is read-only, as in a container, or no file.
func (p Place) Record(flags []string) error {
	if info, err := os.Stat(p.KeyFile); err == nil && !info.Mode().IsRegular() {
		return nil
	}
	s := started{Flags: flags, Dir: absolute(p.Dir), KeyFile: filepath.Base(p.KeyFile), Key: p.Key}
	if sameDir(p.Dir, filepath.Dir(p.KeyFile)) { // stays true when the directory moves
		s.Dir = "."
	}
	if dir := filepath.Dir(p.Config); sameDir(p.Dir, Replica(dir, p.ID)) {
		s = s.in(dir)
	}
	if p.Cluster.Durability != config.Memory {
		s.Disk = mountPoint(p.store())
	}
	err := s.write(p.recordPath())
	if err == nil || errors.Is(err, syscall.EROFS) || errors.Is(err, fs.ErrPermission) || errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return fmt.Errorf("recording where replica %d has its data: %w", p.ID, err)
}

// Check fails if the replica would make a new store although it has had one in another place: in
// another directory, or on a disk that is not mounted now. It accepts a store that was moved here,
// and the old place without its store, which is a replaced disk or a fresh start on purpose.
func (p Place) Check() error {
	if p.Cluster.Durability == config.Memory {
		return nil
	}
	if hasStore(p.Dir) {
		return p.checkSecondStore()
	}
	last, ok := p.last()
	if !ok {
		return p.checkService()
	}
	afresh := ifLost(last.Dir, "rm "+terminal.Quote(p.recordPath()))
	switch {
	case last.Disk == "":
		return nil
	case !sameDir(last.Dir, p.Dir):
		return fmt.Errorf("replica %d has its data in %s, and would begin empty in %s. Start it as before:\n  %s\nTo move its data, move that directory first.%s",
			p.ID, last.Dir, p.Dir, p.StartCommand(), afresh)
	case isBelow(p.store(), last.Disk) && mountPoint(last.Disk) != last.Disk:
		return fmt.Errorf("replica %d has its data on a disk that is not mounted, and would begin empty in %s. Mount the disk at %s, and start it again.%s",
			p.ID, p.Dir, last.Disk, afresh)
	}
	return nil
}

// checkSecondStore refuses a store beside the key while the usual one exists: the advice of release
// 0.5 has left such stores.
func (p Place) checkSecondStore() error {
	usual := p.LastDir()
	_, recorded := p.last()
	if !recorded && p.hasService() && os.Getenv("STATE_DIRECTORY") != serviceDir(p.ID) {
		usual = serviceDir(p.ID)
	}
	if !sameDir(p.Dir, filepath.Dir(p.KeyFile)) || sameDir(usual, p.Dir) || !hasStore(usual) {
		return nil
	}
	return fmt.Errorf("replica %d has its data in %s, and a second store in %s. Start it as before:\n  %s\nIf the second one is right, first run bfsd set-aside --dir %s",
		p.ID, usual, p.Dir, p.StartCommand(), terminal.Quote(usual))
}

// checkService is Check without a record: an earlier release may have run the replica as a service.
func (p Place) checkService() error {
	data := serviceDir(p.ID)
	isService := os.Getenv("STATE_DIRECTORY") == data // its unit may name any directory
	hasKey := func(r config.Replica) bool { return r.Key == p.Key }
	isNewcomer := p.Key != auth.PublicKey{} && !slices.ContainsFunc(p.Cluster.Replicas, hasKey)
	if isService || isNewcomer || sameDir(p.Dir, data) || HasRun(p.Dir) || !p.hasService() {
		return nil
	}
	return fmt.Errorf("replica %d is a service of this machine, and would begin empty in %s. Start it as before:\n  %s%s",
		p.ID, p.Dir, p.StartCommand(), ifLost(data, "add --new-store"))
}

// ifLost offers a way to begin empty, unless the old data directory still has a store.
func ifLost(dir, how string) string {
	if hasStore(dir) {
		return ""
	}
	return "\nOnly if its data are lost, and all other replicas work, let it begin empty: " + how
}

// StartCommand returns the command that starts the replica as it was last started on this machine,
// whatever Dir is; "" if this machine does not know.
func (p Place) StartCommand() string {
	if p.hasService() {
		return fmt.Sprintf("systemctl start bfsd-replica@%d", p.ID)
	}
	last, ok := p.last()
	if !ok {
		last.Dir = filepath.Dir(p.KeyFile)
		if !HasRun(last.Dir) { // else an earlier release had the data beside the key
			return ""
		}
	}
	key := filepath.Join(filepath.Dir(p.KeyFile), filepath.Base(cmp.Or(last.KeyFile, "key")))
	return last.command("replica", "--config", p.Config, "--id", strconv.Itoa(int(p.ID)), "--key", key, "--dir", last.Dir)
}

// LastDir returns the data directory with which the replica was last started on this machine, or
// else Dir.
func (p Place) LastDir() string {
	if last, ok := p.last(); ok {
		return last.Dir
	}
	if p.hasService() && !hasStore(p.Dir) {
		return serviceDir(p.ID)
	}
	return p.Dir
}

// RanElsewhere reports whether the replica last ran with another data directory than Dir.
func (p Place) RanElsewhere() bool { return !sameDir(p.LastDir(), p.Dir) }

// systemRoot is the root of the paths that deploy/install uses. Tests change it.
var systemRoot = "/"

// serviceDir is the data directory in bfsd-replica@.service.
func serviceDir(id wire.ReplicaID) string {
	return Replica(filepath.Join(systemRoot, "var/lib/bfsd"), id)
}

// hasService reports whether deploy/install has made this replica a service of this machine. Any
// user can see that. Its directory alone would not do, because its disk may not be mounted.
func (p Place) hasService() bool {
	enabled := fmt.Sprintf("etc/systemd/system/multi-user.target.wants/bfsd-replica@%d.service", p.ID)
	if !exists(filepath.Join(systemRoot, enabled)) && !p.serviceHasRun() {
		return false
	}
	installed, err := config.Load(filepath.Join(systemRoot, "etc/bfsd/cluster.toml"))
	return err == nil && installed.ID == p.Cluster.ID
}

// serviceHasRun recognises a service that is not enabled. Other service managers may use the same
// directory, so the unit must exist.
func (p Place) serviceHasRun() bool {
	hasUnit := func(dir string) bool {
		return exists(filepath.Join(systemRoot, dir, "systemd/system/bfsd-replica@.service"))
	}
	return slices.ContainsFunc([]string{"etc", "usr/lib"}, hasUnit) && exists(serviceDir(p.ID))
}

// store returns the path of the store without symbolic links.
func (p Place) store() string { return resolve(filepath.Join(p.Dir, "store")) }

// hasStore is false for an empty store, which may be the mount point of a missing disk. One that
// cannot be read counts: the replica deals with that.
func hasStore(dir string) bool {
	entries, err := os.ReadDir(filepath.Join(dir, "store"))
	if err != nil {
		return !errors.Is(err, fs.ErrNotExist)
	}
	return slices.ContainsFunc(entries, func(e fs.DirEntry) bool {
		retired := strings.HasPrefix(e.Name(), "store.old-") // bfsd set-aside cannot rename a mount point
		return !retired && e.Name() != "lost+found" && !strings.HasPrefix(e.Name(), genesisPrefix)
	})
}

// IsStore reports whether a directory is itself a store, also one that was set aside.
func IsStore(dir string) bool { return exists(filepath.Join(dir, "high-water")) }

// HasForeignStore reports whether a directory has a "store" of which nothing shows that bfsd made it.
func HasForeignStore(dir string) bool {
	store := filepath.Join(dir, "store")
	ours := HasRun(dir) || IsStore(store) || IsStore(filepath.Join(store, "moving"))
	return hasStore(dir) && !ours
}

// HasRun reports whether a replica of any release has used a data directory.
func HasRun(dir string) bool { return exists(filepath.Join(dir, "lock")) }

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

func sameDir(a, b string) bool { return resolve(a) == resolve(b) }

func isBelow(path, dir string) bool { return strings.HasPrefix(path+"/", dir+"/") }

func absolute(path string) string {
	if abs, err := filepath.Abs(path); err == nil {
		return abs
	}
	return path
}

// resolve makes a path absolute, and follows the symbolic links in the part of it that exists.
func resolve(path string) string {
	path = absolute(path)
	if resolved, err := filepath.EvalSymlinks(path); err == nil {
		return resolved
	}
	if parent := filepath.Dir(path); parent != path {
		return filepath.Join(resolve(parent), filepath.Base(path))
	}
	return path
}

// mountPoint returns the top of the file system that has a resolved path, or would get it. It
// compares devices, so the bind mounts with which systemd confines a service do not count.
func mountPoint(path string) string {
	for parent := filepath.Dir(path); parent != path; path, parent = parent, filepath.Dir(parent) {
		var here, above syscall.Stat_t
		if syscall.Stat(path, &here) == nil && syscall.Stat(parent, &above) == nil && here.Dev != above.Dev {
			break
		}
	}
	return path
}
