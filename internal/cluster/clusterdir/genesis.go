package clusterdir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"bfsd/internal/base/atomicfile"
	"bfsd/internal/base/hole"
	"bfsd/replica/auth"
)

// bfsd deploy gives each replica of a restored cluster its own genesis file, on the disk of its
// store. That disk has space for the files only once, so the replica frees the file as it reads it.
// The file's name tells how far it has got:
//
//	genesis-CLUSTER.part     bfsd deploy is copying it
//	genesis-CLUSTER          it is whole
//	genesis-CLUSTER.loading  it may have holes; the replica that reads it holds a flock on it
//
// Invariant: while the last name exists, the replica has not voted with its store. So if nobody holds
// the lock, bfsd deploy may delete the store and the file, and begin again (rollout/host.sh).
const (
	genesisPrefix = "genesis-"
	PartSuffix    = ".part"
	LoadingSuffix = ".loading"
)

// freeStep is how many bytes of the file are freed at a time.
const freeStep = 8 << 20

// OwnGenesisName is the name of a replica's own genesis file while it is whole.
func OwnGenesisName(cluster auth.ClusterID) string { return genesisPrefix + cluster.String() }

// OwnGenesis is a genesis file that only one replica uses. It is not safe for concurrent use.
type OwnGenesis struct {
	Path string

	file  *os.File // nil until Consume
	read  int64    // bytes
	freed int64    // bytes; a multiple of freeStep, at most read
}

// FindOwnGenesis returns the genesis file in a data directory, which the caller has locked; nil if
// there is none. It fails if an earlier start has consumed a part of the file.
func FindOwnGenesis(dir string, cluster auth.ClusterID) (*OwnGenesis, error) {
	var found *OwnGenesis
	for _, parent := range []string{dir, filepath.Join(dir, "store")} { // the store may have its own disk
		path := filepath.Join(parent, OwnGenesisName(cluster))
		if exists(path + LoadingSuffix) {
			return nil, fmt.Errorf("loading the restored files: an earlier start ended in the middle of %s, and had freed what it had read; "+
				"repeat bfsd deploy, which sends them again", path+LoadingSuffix)
		}
		if exists(path) {
			found = &OwnGenesis{Path: path}
		}
	}
	return found, nil
}

// Consume opens the file for one pass, which destroys it. The replica must call Remove before it
// votes, and Release in any case.
func (g *OwnGenesis) Consume() (fs.File, error) {
	if g.file != nil {
		return nil, errors.New("it has been read and freed in part: repeat bfsd deploy, which sends it again")
	}
	file, err := os.OpenFile(g.Path, os.O_RDWR|unix.O_NOFOLLOW, 0)
	if err != nil {
		return nil, err
	}
	g.file = file
	if err := unix.Flock(int(file.Fd()), unix.LOCK_EX); err != nil {
		return nil, fmt.Errorf("locking %s: %w", g.Path, err)
	}
	if err := os.Rename(g.Path, g.Path+LoadingSuffix); err != nil {
		return nil, err
	}
	return consumedFile{g}, atomicfile.SyncDir(filepath.Dir(g.Path))
}

// Remove deletes a consumed file for good. The store must have its state durably.
func (g *OwnGenesis) Remove() error {
	if g.file == nil {
		return nil
	}
	if err := os.Remove(g.Path + LoadingSuffix); err != nil {
		return fmt.Errorf("deleting the loaded genesis file: %w", err)
	}
	return atomicfile.SyncDir(filepath.Dir(g.Path))
}

// Release drops the lock.
func (g *OwnGenesis) Release() {
	if g.file != nil {
		g.file.Close()
	}
}

// consumedFile frees what it has read. Close keeps the lock, which must last until Remove.
type consumedFile struct{ of *OwnGenesis }

func (f consumedFile) Stat() (fs.FileInfo, error) { return f.of.file.Stat() }
func (consumedFile) Close() error                 { return nil }

func (f consumedFile) Read(p []byte) (int, error) {
	g := f.of
	n, err := g.file.Read(p)
	g.read += int64(n)
	for g.read-g.freed >= freeStep {
		hole.Punch(g.file, g.freed, freeStep)
		g.freed += freeStep
	}
	return n, err
}
