package kernelclient

import (
	"cmp"
	"fmt"
	"net/netip"
	"strconv"
	"strings"
)

// MountOptions configures a mount. Only Server and Port are required.
type MountOptions struct {
	Server string // IP address of the server
	Port   int    // TCP port of the NFS program
	// Version is 3, or 4, for which the guest needs the module "nfsv4". Default: 3.
	Version int
	// Minor is the minor version of version 4: 1 or 2. Default: 2, as for mount(8).
	Minor int
	// MountPort is the TCP port of the MOUNT program. Default: Port.
	MountPort int
	Export    string // path on the server; empty means "/"
	// Locks takes locks from the server (NLM); call Guest.StartLocking first. Otherwise locks are local to the guest.
	Locks bool
	// ReadOnly mounts read-only: the client itself refuses changes.
	ReadOnly bool
	// Extra options are appended unchanged, such as "noac", "actimeo=0", "timeo=50".
	Extra []string
}

// transferBytes is the largest READ and WRITE of the Linux client.
const transferBytes = "1048576"

// data returns the options for the kernel's NFS client (nfs(5)), which parses them itself, without mount.nfs.
func (o MountOptions) data() (string, error) {
	if _, err := netip.ParseAddr(o.Server); err != nil {
		return "", fmt.Errorf("mount from %q: the server must be an IP address: %w", o.Server, err)
	}
	mountPort := cmp.Or(o.MountPort, o.Port)
	for _, port := range []int{o.Port, mountPort} {
		if port < 1 || port > 65535 {
			return "", fmt.Errorf("mount from %s: %d is not a TCP port", o.Server, port)
		}
	}
	server := []string{"addr=" + o.Server, "port=" + strconv.Itoa(o.Port)}
	version := "vers=4." + strconv.Itoa(cmp.Or(o.Minor, 2))
	options := append([]string{version, "proto=tcp", "clientaddr=0.0.0.0"}, server...) // the server cannot call the client
	if o.Version != 4 {
		locks := "nolock"
		if o.Locks {
			locks = "lock"
		}
		options = append([]string{"vers=3", "proto=tcp", locks}, server...)
		options = append(options, "mountvers=3", "mountproto=tcp", "mountaddr="+o.Server, "mountport="+strconv.Itoa(mountPort))
	}
	options = append(options, "rsize="+transferBytes, "wsize="+transferBytes, "hard")
	return strings.Join(append(options, o.Extra...), ","), nil
}
