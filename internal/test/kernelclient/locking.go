package kernelclient

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"bfsd/internal/test/netns"
)

// lockPrograms are the programs that a kernel client needs for locks over NFS version 3, with their Debian packages.
var lockPrograms = map[string]string{"rpcbind": "rpcbind", "rpc.statd": "nfs-common", "sm-notify": "nfs-common"}

// LockingAvailable returns nil if StartLocking can work on this machine. Otherwise the error says what to install.
func LockingAvailable() error {
	if missing := netns.Missing(lockPrograms); len(missing) > 0 {
		return fmt.Errorf("locks over NFS version 3 need packages that are not installed: apt-get install %s", strings.Join(missing, " "))
	}
	return nil
}

// startLocking does what a Debian system does at boot: it starts rpcbind, notifies the servers where this machine held locks
// before the restart, and starts statd.
const startLocking = `set -e
mkdir /mnt/statd
mount -t hostfs none /mnt/statd -o "$STATE"
exec >/mnt/locking.log 2>&1 </dev/null
rpcbind -w
sm-notify -d -f -P /mnt/statd &
rpc.statd --no-notify --state-directory-path /mnt/statd
`

// StartLocking starts rpcbind and rpc.statd, which a mount with locks needs. state is a directory on the host that serves as the
// guest's disk. statd records there which servers hold locks for the guest, and notifies them after a restart (SM_NOTIFY).
func (g *Guest) StartLocking(ctx context.Context, state string) error {
	if err := LockingAvailable(); err != nil {
		return err
	}
	if g.options.Kind != UML {
		return errors.New("start lock daemons: only in user-mode Linux, because a native guest uses this machine's lock manager")
	}
	for _, dir := range []string{"sm", "sm.bak"} {
		if err := os.MkdirAll(filepath.Join(state, dir), 0o700); err != nil {
			return fmt.Errorf("start lock daemons: %w", err)
		}
	}
	job := Job{Args: []string{"sh", "-c", startLocking}, Env: []string{"STATE=" + state}}
	if _, err := g.Output(ctx, job); err != nil {
		log, logErr := g.Output(ctx, Job{Args: []string{"cat", "/mnt/locking.log"}})
		return errors.Join(fmt.Errorf("start lock daemons in guest %s: %w%s", g.Address(), err, log), logErr)
	}
	return nil
}

// Kill stops the guest as a power cut would.
func (g *Guest) Kill() {
	g.kill(errors.New("its power was cut"))
	_ = g.awaitExit() // Restart and Close report a guest that stays
}

// Restart boots an ended guest again, with the same address and name and no other state.
func (g *Guest) Restart(ctx context.Context) (*Guest, error) {
	if g.process.Running() == nil {
		return nil, fmt.Errorf("restart guest %s: still running", g.Address())
	}
	return g.network.startGuest(ctx, g.options, g.number)
}
