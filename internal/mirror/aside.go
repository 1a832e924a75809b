package mirror

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"bfsd/internal/clusterdir"
	"bfsd/internal/tree"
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

func stays(dir string, keep *config.Cluster) (bool, error) {
	state, err := Newest(dir)
	switch {
	case errors.Is(err, ErrNoState): // nodes without a head would keep a new mirror out
		_, err = os.Lstat(newSegments(dir).dir)
		return errors.Is(err, fs.ErrNotExist), nil
	case keep == nil, errors.Is(err, tree.ErrDamaged):
		return false, nil
	case err != nil:
		return false, err
	}
	own, err := config.Parse(state.ClusterFile)
	return err == nil && own.ID == keep.ID && own.Seed == keep.Seed, err
}
