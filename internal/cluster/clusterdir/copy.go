package clusterdir

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"bfsd/internal/base/terminal"
	"bfsd/replica/config"
)

// Copy says that a cluster's directory is a copy of another one. The zero value stands for an original.
type Copy struct {
	Of   string `json:"of,omitempty"` // the original's directory; "": unknown
	Name string `json:"name"`         // tells it from the original and from other copies, also after it has moved
}

// FindCopy compares a directory with the record of its last start. It has been copied, and not moved,
// if the same cluster is still at the recorded place, or if it gets another port and its original
// is found nearby. nfs is the address at which it is to serve now.
func FindCopy(dir string, cluster *config.Cluster, nfs string) Copy {
	s, ok := lastStart(dir, cluster)
	switch {
	case s.originalInPlace(dir, cluster):
		return Copy{Of: s.Place, Name: dir}
	case !ok || !s.hadOtherPort(nfs):
		return s.Copy
	case s.Place == "" && !s.isOfReplica(): // releases before 0.11 record no place
		return Copy{Name: dir}
	case s.ranIn(dir):
		return s.Copy
	}
	if originals := s.renamedOriginals(dir, cluster); originals != nil {
		return Copy{Of: originals[0], Name: dir}
	}
	// It may only have moved, but if not, a link would cost the original its files.
	if s.wasCarriedTo(dir) && firstLinked(dir) != "" {
		return Copy{Name: dir}
	}
	return s.Copy
}

// IsNew reports whether FindCopy has found a copy that has not yet run as this one in a directory.
func (c Copy) IsNew(dir string) bool {
	return c != Copy{} && c != RecordedCopy(dir)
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

// Original returns the cluster.toml of the original, or nil if that is not in its place any more.
func (c Copy) Original(dir string, cluster *config.Cluster) *config.Cluster {
	if c.Of == "" || isSameFile(c.Of, dir) {
		return nil
	}
	if _, hasRun := lastStart(c.Of, cluster); !hasRun && !OfUp(c.Of) {
		return nil
	}
	other, err := config.Load(filepath.Join(c.Of, "cluster.toml"))
	if err != nil || other.ID != cluster.ID {
		return nil
	}
	return other
}

func isSameFile(a, b string) bool {
	first, errFirst := os.Stat(a)
	second, errSecond := os.Stat(b)
	return errFirst == nil && errSecond == nil && os.SameFile(first, second)
}

// RecordedCopy returns what FindCopy found when bfsd up last started in a directory.
func RecordedCopy(dir string) Copy {
	s, _ := readStarted(filepath.Join(dir, upStarted))
	return s.Copy
}

// RefuseCopy fails if a cluster.toml lies in a copy of a directory in which a cluster has run, and
// leads to the original's replicas. Both have the same keys, so the replicas cannot tell. Code that
// uses the addresses in that file must call it first. It leaves a bad file for the caller to report.
func RefuseCopy(configPath string) error {
	// The file may be a link into a copy, or a copied link to a file elsewhere.
	for _, dir := range slices.Compact([]string{resolve(filepath.Dir(configPath)), filepath.Dir(resolve(configPath))}) {
		if err := refuseCopyIn(dir, configPath); err != nil {
			return err
		}
	}
	return nil
}

func refuseCopyIn(dir, configPath string) error {
	if info, err := os.Stat(configPath); err == nil && !info.Mode().IsRegular() { // a pipe can be read only once
		return nil
	}
	cluster, err := config.Load(configPath)
	if err != nil {
		return nil //nolint:nilerr // the caller reads the file, too, and explains what is wrong with it
	}
	s, ok := lastStart(dir, cluster)
	isOriginal := s.Copy == Copy{} && isSameFile(s.Place, dir) && !s.wasCarriedTo(dir)
	if !ok || isOriginal {
		return nil
	}
	start := "bfsd up --dir " + terminal.Quote(dir) + " --nfs HOST:PORT"
	if s.originalInPlace(dir, cluster) {
		return fmt.Errorf("%s is a copy of %s that has not run yet, so its cluster.toml still leads to the original. Start the copy first, at another port: %s. If you mean the original, use %s; if the copy is to replace it, rename that file",
			dir, s.Place, start, filepath.Join(s.Place, "cluster.toml"))
	}
	if s.isOfReplica() && !s.wasCarriedTo(dir) { // the replicas have left their first stores behind
		return nil
	}
	// The original may have moved, lie on another machine, or have got the ports of its stopped copy.
	if addr := findImpostor(dir, cluster); addr != "" {
		return fmt.Errorf("the replicas in %s do not run, but another cluster listens at their address %s. If this is a copy of its directory, you would act on the original. Start these replicas first, at another port: %s",
			dir, addr, start)
	}
	return nil
}

// probeTimeout is how long addresses that do not answer can delay findImpostor.
const probeTimeout = time.Second

// findImpostor returns an address that answers although its replica has its key and its data in
// dir, where nothing runs; "" if there is none.
func findImpostor(dir string, cluster *config.Cluster) string {
	dialer := net.Dialer{Deadline: time.Now().Add(probeTimeout)}
	for _, r := range cluster.Replicas {
		place := DefaultPlace(cluster, filepath.Join(dir, "cluster.toml"), r.ID)
		if !HasRun(place.Dir) || unix.Access(place.KeyFile, unix.R_OK) != nil || place.RanElsewhere() {
			continue
		}
		conn, err := dialer.DialContext(context.Background(), "tcp", r.Peer)
		if err != nil {
			continue
		}
		conn.Close()
		// InUse comes last: it holds a free lock for a moment, which could fail a replica's start.
		if InUse(dir) || slices.ContainsFunc(Homes(dir), func(h Home) bool { return InUse(h.Dir) }) {
			return ""
		}
		return r.Peer
	}
	return ""
}
