package clusterdir

import (
	"os"
	"path/filepath"
	"slices"
	"time"

	"bfsd/internal/base/syscalls"
	"bfsd/replica/config"
)

// lastStart returns the record of bfsd up in a cluster's directory, or else the newest of replicas
// that were started there by hand. Those count only if they are enough to run without the others:
// any other directory belongs to an operator, or to one of the cluster's machines.
func lastStart(dir string, cluster *config.Cluster) (s started, ok bool) {
	if s, ok := readStarted(filepath.Join(dir, upStarted)); ok {
		return s, true
	}
	var records []started
	for _, r := range cluster.Replicas {
		place := DefaultPlace(cluster, filepath.Join(dir, "cluster.toml"), r.ID)
		record, ok := place.last()
		if ok && hasStore(place.Dir) && !place.RanElsewhere() && !place.hasService() {
			records = append(records, record)
		}
	}
	if len(records) == 0 || len(records) < cluster.N()-cluster.F() {
		return started{}, false
	}
	return slices.MaxFunc(records, func(a, b started) int { return a.written.Compare(b.written) }), true
}

// in adds to a record which cluster's directory it is written in.
func (s started) in(dir string) started {
	s.Place = resolve(dir)
	s.Birth, s.BirthIsTime, _ = syscalls.Birth(dir) // 0 stands for unknown
	return s
}

func (s started) isOfReplica() bool { return s.KeyFile != "" }

// ranIn reports whether the record is known to have been written in this very directory, under any name.
func (s started) ranIn(dir string) bool {
	_, isTime, _ := syscalls.Birth(dir)
	return s.Birth != 0 && isTime == s.BirthIsTime && !s.wasCarriedTo(dir)
}

// wasCarriedTo reports whether the record is known to have been written in another directory. Then
// dir is a copy, or was restored, or has moved to another file system.
func (s started) wasCarriedTo(dir string) bool {
	birth, isTime, err := syscalls.Birth(dir)
	if s.Birth == 0 { // releases before 0.12
		return isTime && !s.written.IsZero() && birth > uint64(s.written.UnixNano())
	}
	// Another machine may see this very directory through a mount that has no birth times.
	return err == nil && isTime == s.BirthIsTime && birth != s.Birth
}

// originalInPlace reports whether dir is a copy of the directory at the recorded place. It is the
// reverse if dir has moved away and a copy has taken its place.
func (s started) originalInPlace(dir string, cluster *config.Cluster) bool {
	isReverse := s.ranIn(dir) && !s.ranIn(s.Place)
	return !isReverse && Copy{Of: s.Place}.Original(dir, cluster) != nil
}

// searchTimeout is how long a mount that hangs can delay renamedOriginals.
const searchTimeout = 5 * time.Second

// renamedOriginals looks for the original of dir beside it, and beside the recorded place.
func (s started) renamedOriginals(dir string, cluster *config.Cluster) (originals []string) {
	dir = resolve(dir)
	parents := []string{filepath.Dir(dir)}
	if s.Place != "" {
		parents = slices.Compact(append(parents, filepath.Dir(s.Place)))
	}
	var others []string
	for _, parent := range parents {
		entries, _ := os.ReadDir(parent)
		for _, e := range entries {
			if e.IsDir() {
				others = append(others, filepath.Join(parent, e.Name()))
			}
		}
	}
	// One of them may be a mount of this cluster, which answers only after the start.
	found := make(chan []string, len(others))
	for _, other := range others {
		go func() {
			if s.isOriginal(other, dir, cluster) {
				found <- []string{other}
			} else {
				found <- nil
			}
		}()
	}
	timeout := time.After(searchTimeout)
	for range others {
		select {
		case some := <-found:
			originals = append(originals, some...)
		case <-timeout:
			return originals
		}
	}
	return originals
}

// isOriginal reports whether dir, which has this record, was copied from other.
func (s started) isOriginal(other, dir string, cluster *config.Cluster) bool {
	if (Copy{Of: other}).Original(dir, cluster) == nil {
		return false
	}
	if s.ranIn(other) {
		return true
	}
	theirs, ok := lastStart(other, cluster)
	// A backup that stays behind is older too, if dir has moved to another file system.
	isLeftBehind := filepath.Dir(other) != filepath.Dir(dir) && theirs.wasCarriedTo(other)
	return ok && theirs.Place == s.Place && !isLeftBehind && isOlder(other, dir)
}

func isOlder(a, b string) bool {
	first, firstIsTime, _ := syscalls.Birth(a)
	second, secondIsTime, _ := syscalls.Birth(b)
	return firstIsTime && secondIsTime && first < second
}
