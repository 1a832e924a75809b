package kernelclient

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"bfsd/internal/test/netns"
)

// Address is the address of a Network's bridge, where its servers listen. All Networks use the same one, as they are isolated.
const Address = "10.99.0.1"

// Subnet has Address and all guests. An export policy must name it to admit them.
const Subnet = "10.99.0.0/24"

const (
	guestsMax     = 200 // addresses .2 to .201 of the subnet; the rest is for other machines
	scratchPrefix = "kernelclient-"
)

// Bridge is the network's bridge, an interface in its namespace. Package netlab connects more machines to it.
const Bridge = "br0"

// bridgeMAC is a fixed address for the bridge. Otherwise it would change with each connected interface, and cached ARP entries
// would become wrong.
const bridgeMAC = "02:00:00:00:00:01"

// Network is a private network namespace with a bridge at Address. It has no name and no file. It ends with the last process and
// descriptor in it, even if the program that created it is killed.
type Network struct {
	*namespace // for Command, Listen and Dial

	// RequestTimeout bounds each request to a guest whose context has no deadline; zero: no bound.
	// Set it while no request runs.
	RequestTimeout time.Duration

	scratch string       // directory for a symbolic link to this program and the files of user-mode Linux
	used    atomic.Int32 // counts the calls of StartGuest

	mu     sync.Mutex
	guests []*Guest
}

// namespace lets Network embed the type beside its method Namespace.
type namespace = netns.Namespace

// NewNetwork creates a namespace with a bridge. It fails with the error of Available if there is one.
func NewNetwork(ctx context.Context) (*Network, error) {
	if err := Available(); err != nil {
		return nil, err
	}
	removeStaleScratch(os.TempDir())
	scratch, err := os.MkdirTemp("", scratchPrefix+strconv.Itoa(os.Getpid())+"-")
	if err != nil {
		return nil, fmt.Errorf("make a scratch directory for a guest network: %w", err)
	}
	ns, err := netns.New(ctx)
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(scratch))
	}
	n := &Network{namespace: ns, scratch: scratch}
	if err := ns.IP(ctx, "link add "+Bridge+" address "+bridgeMAC+" type bridge", "addr add "+Address+"/24 dev "+Bridge, "link set "+Bridge+" up"); err != nil {
		return nil, errors.Join(err, n.Close())
	}
	return n, nil
}

// Namespace returns the network's namespace, to connect other machines to the Bridge.
func (n *Network) Namespace() *netns.Namespace { return n.namespace }

// Close stops the guests and releases the namespace. The caller must stop processes started with Command; the namespace lives as
// long as one of them runs.
func (n *Network) Close() error {
	n.mu.Lock()
	guests := n.guests
	n.guests = nil
	n.mu.Unlock()
	var errs []error
	for _, g := range guests {
		errs = append(errs, g.Close())
	}
	if !n.Closed() {
		errs = append(errs, n.namespace.Close(), os.RemoveAll(n.scratch))
	}
	return errors.Join(errs...)
}

// removeStaleScratch removes the scratch directories of programs that were killed.
func removeStaleScratch(dir string) {
	found, _ := filepath.Glob(filepath.Join(dir, scratchPrefix+"*-*")) // none after an error
	for _, path := range found {
		pid, _, _ := strings.Cut(strings.TrimPrefix(filepath.Base(path), scratchPrefix), "-")
		id, err := strconv.Atoi(pid)
		if err == nil && id > 0 && errors.Is(unix.Kill(id, 0), unix.ESRCH) {
			_ = os.RemoveAll(path) // another program's leftovers: ignore errors
		}
	}
}
