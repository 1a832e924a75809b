package clusterdir

import (
	"net"
	"os"
	"path/filepath"
	"strings"

	"bfsd/replica/config"
)

// Copy says that a directory of bfsd up is a copy of another one. The zero value stands for an original.
type Copy struct {
	Of   string `json:"of,omitempty"` // the original's directory; "": unknown
	Name string `json:"name"`         // tells it from the original and from other copies, also after it has moved
}

// FindCopy compares a directory with the record of its last start. It has been copied, and not moved,
// if the same cluster is still at the recorded place. nfs is the address at which it is to serve now.
func FindCopy(dir string, cluster *config.Cluster, nfs string) Copy {
	s, ok := readStarted(filepath.Join(dir, upStarted))
	switch {
	case ok && s.Place == "" && s.hadOtherPort(nfs): // releases before 0.11 record no place
		return Copy{Name: dir}
	case s.Place != "" && holdsTwin(s.Place, dir, cluster):
		return Copy{Of: s.Place, Name: dir}
	}
	return s.Copy
}

// IsNew reports whether FindCopy has found a copy that has not yet run as this one in a directory.
func (c Copy) IsNew(dir string) bool {
	s, _ := readStarted(filepath.Join(dir, upStarted))
	return c != Copy{} && c != s.Copy
}

// hadOtherPort reports whether the recorded address has the host of another one, but not its port.
func (s started) hadOtherPort(nfs string) bool {
	before := "127.0.0.1:12049"
	for _, flag := range s.Flags {
		if value, given := strings.CutPrefix(flag, "--nfs="); given {
			before = value
		}
	}
	hostBefore, portBefore, _ := net.SplitHostPort(before)
	host, port, _ := net.SplitHostPort(nfs)
	return host == hostBefore && port != portBefore && portBefore != "0"
}

// holdsTwin reports whether a place is not a directory itself, but has the same cluster.
func holdsTwin(place, dir string, cluster *config.Cluster) bool {
	there, errThere := os.Stat(place)
	here, errHere := os.Stat(dir)
	if errThere != nil || errHere != nil || os.SameFile(there, here) {
		return false
	}
	other, err := config.Load(filepath.Join(place, "cluster.toml"))
	return err == nil && other.ID == cluster.ID
}
