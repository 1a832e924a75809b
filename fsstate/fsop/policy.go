package fsop

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// Limits of an export policy.
const (
	// ExportsMax is the maximum number of exports.
	ExportsMax = 64
	// ExportListMax is the maximum number of front ends, and of networks, in one export.
	ExportListMax = 64

	PolicySizeMax = 16 * PageSize // of its encoding
)

// Policy says who may use which parts of the tree, and how. It is replicated state that replicas
// enforce, so an attacker who owns a front end gains only what its key allows. A file system
// without a policy has a single export, "/", for everybody, without squashing.
type Policy struct {
	Version uint64 // the number of changes so far
	Exports []Export
}

// Export is a directory with everything below it, except what is below another export's directory:
// rules belong to places in the tree, not to the paths that lead there. If a directory has several
// exports, the first that admits the caller's front end and machine applies. If none does, access
// is refused.
type Export struct {
	Path      string // absolute; no symbolic links are followed
	Dir       uint64 // the inode number that Path led to when the policy was set
	ReadOnly  bool
	Squash    Squash
	AnonUID   uint32     // the user that replaces squashed ones
	AnonGID   uint32     // the group that replaces squashed ones
	FrontEnds []FrontEnd // that may use it; empty: all
	Machines  []string   // the networks that may use it, in netip.Prefix notation; empty: all, but see LevelClosed
}

// Squash says which credentials are replaced.
type Squash uint8

// The kinds of squashing.
const (
	SquashNone Squash = iota
	SquashRoot        // user and group 0, as exports(5) root_squash
	SquashAll         // all
)

// CheckPolicy verifies what does not depend on the state, and returns the networks of each export.
func CheckPolicy(p *Policy) (networks [][]netip.Prefix, err error) {
	if len(p.Exports) > ExportsMax {
		return nil, fmt.Errorf("%d exports, %d at most", len(p.Exports), ExportsMax)
	}
	for i := range p.Exports {
		e := &p.Exports[i]
		n, err := e.check()
		if err != nil {
			return nil, fmt.Errorf("export %d, %q: %w", i+1, Clipped(e.Path), err)
		}
		networks = append(networks, n)
	}
	return networks, nil
}

func (e *Export) check() (networks []netip.Prefix, err error) {
	if len(e.Path) > PathMax {
		return nil, fmt.Errorf("a path of %d bytes, %d at most", len(e.Path), PathMax)
	}
	if e.Path != "/" {
		names := strings.Split(e.Path, "/")
		if names[0] != "" || len(names) < 2 || slices.ContainsFunc(names[1:], func(n string) bool { return IsDot(n) || CheckName(n) != nil }) {
			return nil, errors.New("not an absolute path without \".\", \"..\" and empty names")
		}
	}
	if e.AnonUID == NoID || e.AnonGID == NoID {
		return nil, errors.New("the anonymous user and group must be below 4294967295")
	}
	if e.Squash > SquashAll {
		return nil, fmt.Errorf("unknown kind of squashing %d", e.Squash)
	}
	if len(e.FrontEnds) > ExportListMax || len(e.Machines) > ExportListMax {
		return nil, fmt.Errorf("%d front ends and %d networks, %d at most", len(e.FrontEnds), len(e.Machines), ExportListMax)
	}
	for _, s := range e.Machines {
		p, err := netip.ParsePrefix(s)
		if err != nil || p != p.Masked() || p.String() != s {
			return nil, fmt.Errorf("%q is not a network such as 10.0.0.0/8", Clipped(s))
		}
		networks = append(networks, p)
	}
	return networks, nil
}
