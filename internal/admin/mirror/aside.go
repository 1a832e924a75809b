package mirror

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"syscall"

	"bfsd/internal/base/tree"
	"bfsd/internal/cluster/clusterdir"
	"bfsd/replica/config"
)

// A mirror's directory may be a mount point, so an old mirror moves into a directory inside it. The
// heads move first: from then on, Open refuses the directory until movingName has its final name.
const (
	asideStem  = "mirror.old-"
	movingName = "mirror.moving"
)

// SetAside makes space for a new mirror in dir, which the caller has locked. It returns the old one's
// new directory; "" if there is none, or if it is of the cluster keep, which may be nil. After an
// interruption, the same call finishes the job.
func SetAside(dir string, keep *config.Cluster) (string, error) {
	release, err := lockDir(dir, syscall.LOCK_EX)
	if errors.Is(err, syscall.EWOULDBLOCK) {
		return "", errors.New("bfsd mirror is running there, and waits for its next run; stop it first")
	}
	if err == nil { // some file systems lock no directories
		defer release()
	}
	moving := filepath.Join(dir, movingName)
	if _, err := os.Lstat(moving); err != nil {
		if stay, err := stays(dir, keep); stay || err != nil {
			return "", err
		}
		if err := os.Mkdir(moving, 0o700); err != nil {
			return "", err
		}
	}
	for _, name := range []string{headFiles[1], headFiles[0], filepath.Base(newSegments(dir).dir), readersFile} {
		err := os.Rename(filepath.Join(dir, name), filepath.Join(moving, name))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return "", err
		}
		if err := errors.Join(clusterdir.Sync(moving), clusterdir.Sync(dir)); err != nil {
			return "", err
		}
	}
	for i := 1; ; i++ {
		aside := filepath.Join(dir, fmt.Sprint(asideStem, i))
		err := os.Rename(moving, aside)
		if !errors.Is(err, fs.ErrExist) {
			return aside, errors.Join(err, clusterdir.Sync(dir))
		}
	}
}

// Attend makes SetAside fail until release is called. Unlike Open, it admits runs of other processes.
func Attend(dir string) (release func(), err error) { return lockDir(dir, syscall.LOCK_SH) }

func lockDir(dir string, how int) (release func(), err error) {
	f, err := os.OpenFile(dir, readOnly, 0)
	if err != nil {
		return nil, err
	}
	err = syscall.Flock(int(f.Fd()), how|syscall.LOCK_NB)
	if err != nil {
		f.Close()
		return nil, err
	}
	return func() { f.Close() }, nil
}

var segmentName = regexp.MustCompile(`^[0-9a-f]{10}$`)

// checkNodes fails unless the nodes in a directory without heads are those of a mirror.
func checkNodes(dir string) error {
	entries, err := os.ReadDir(newSegments(dir).dir)
	if err != nil {
		return err
	}
	ours := len(entries) > 0 || clusterdir.HasRun(dir)
	for _, e := range entries {
		ours = ours && segmentName.MatchString(e.Name())
	}
	if !ours {
		return errors.New("it is no mirror, and its directory nodes is not one of bfsd: name the directory with which the mirror runs")
	}
	return nil
}

func stays(dir string, keep *config.Cluster) (bool, error) {
	state, err := Newest(dir)
	switch {
	case errors.Is(err, ErrNoState): // nodes without a head would keep a new mirror out
		err = checkNodes(dir)
		if errors.Is(err, fs.ErrNotExist) {
			return true, nil
		}
		return false, err
	case keep == nil, errors.Is(err, tree.ErrDamaged):
		return false, nil
	case err != nil:
		return false, err
	}
	own, err := config.Parse(state.ClusterFile)
	return err == nil && own.ID == keep.ID && own.Seed == keep.Seed, err
}
