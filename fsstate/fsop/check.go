package fsop

import (
	"cmp"
	"fmt"
	"strings"
)

// MachineMax bounds Op.Machine: the longest textual IPv6 address with a zone.
const MachineMax = 64

// OpError says why an operation cannot be executed in any state. Status is for the client.
type OpError struct {
	Status Status
	What   string
}

// Error implements error.
func (e *OpError) Error() string { return "fsstate: refuse operation: " + e.What }

func refuse(s Status, format string, args ...any) *OpError {
	return &OpError{Status: s, What: fmt.Sprintf(format, args...)}
}

// atMost refuses a number above a limit. what has a verb for the number.
func atMost[N int | uint32](limit N, s Status, what string, n N) *OpError {
	if n > limit {
		return refuse(s, what+", %d at most", n, limit)
	}
	return nil
}

// checkSigned bounds an operator's command and its signature.
func checkSigned(what string, command []byte, limit int, signature []byte) *OpError {
	if len(command) > limit || len(signature) > SignatureMax {
		return refuse(EBADOP, "%s of %d bytes with a signature of %d", what, len(command), len(signature))
	}
	return nil
}

// Valid is CheckOp with a plain error.
func Valid(op *Op) error {
	if err := CheckOp(op); err != nil {
		return err
	}
	return nil
}

// CheckOp verifies every limit that does not depend on the state. The tables rely on it.
func CheckOp(op *Op) *OpError {
	most := GroupsMax
	if op.Cred.LookedUp {
		most = LookedUpMax
	}
	if len(op.Cred.GIDs) > most || len(op.Cred.Claimed) > GroupsMax {
		return refuse(EBADOP, "%d supplementary groups, %d at most", len(op.Cred.GIDs), most)
	}
	if op.Cred.UID == NoID || op.Cred.GID == NoID {
		return refuse(EACCES, "credential with the reserved id %d", NoID)
	}
	if len(op.Machine) > MachineMax {
		return refuse(EBADOP, "machine name of %d bytes, %d at most", len(op.Machine), MachineMax)
	}
	if op.Args == nil {
		return refuse(EBADOP, "no arguments")
	}
	return op.Args.Kind().operation().check(op.Args)
}

func (a *Create) check() *OpError {
	if a.How > Exclusive {
		return refuse(EBADOP, "create mode %d", a.How)
	}
	return cmp.Or(CheckName(a.Name), a.Set.check())
}

// NoID is not a valid user or group id: chown(2) takes it as "unchanged". A Linux client treats
// attributes that contain it as garbage, and one such file in a directory keeps it from ever
// finishing a listing.
const NoID = 1<<32 - 1

func (s *SetAttrs) check() *OpError {
	if s.UID != nil && *s.UID == NoID || s.GID != nil && *s.GID == NoID {
		return refuse(EINVAL, "owner or group with the reserved id %d", NoID)
	}
	if s.Atime.How > TimeClient || s.Mtime.How > TimeClient {
		return refuse(EBADOP, "time source %d, %d", s.Atime.How, s.Mtime.How)
	}
	return cmp.Or(CheckACL(s.ACL), CheckACL(s.DefaultACL))
}

// CheckName verifies a directory entry name: not empty, no NUL, no slash. "." and ".." pass,
// because each operation treats them differently. The statuses are those of RFC 1813 §3.2.
func CheckName(name string) *OpError {
	if name == "" {
		return refuse(EACCES, "empty name")
	}
	if len(name) > NameMax {
		return refuse(ENAMETOOLONG, "name of %d bytes, %d at most", len(name), NameMax)
	}
	if strings.IndexByte(name, '/') >= 0 || strings.IndexByte(name, 0) >= 0 {
		return refuse(EACCES, "name %q has a slash or NUL", name)
	}
	return nil
}

// checkTarget verifies a symbolic link's target.
func checkTarget(target string) *OpError {
	if target == "" {
		return refuse(EINVAL, "empty link target") // as Linux nfsd and nfs-ganesha; RFC 1813 does not say
	}
	if len(target) > PathMax {
		return refuse(ENAMETOOLONG, "link target of %d bytes, %d at most", len(target), PathMax)
	}
	if strings.IndexByte(target, 0) >= 0 {
		return refuse(EINVAL, "link target has a NUL")
	}
	return nil
}

// Silly reports whether NFS clients give such names to open files.
func Silly(name string) bool { return len(name) > len(".nfs") && strings.HasPrefix(name, ".nfs") }

// CutPath returns the first component of a path, "" if it has none, and the rest.
func CutPath(path string) (name, rest string) {
	name, rest, _ = strings.Cut(strings.TrimLeft(path, "/"), "/")
	return name, rest
}

// IsBelow reports whether a clean, absolute path is top, or goes through it.
func IsBelow(path, top string) bool {
	return path == top || strings.HasPrefix(path, strings.TrimSuffix(top, "/")+"/")
}

// IsDot reports whether a name is "." or "..".
func IsDot(name string) bool { return name == "." || name == ".." }

// Clipped keeps a piece of input short enough for an error message.
func Clipped(s string) string { return s[:min(len(s), 64)] }
