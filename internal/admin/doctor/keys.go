package doctor

import (
	"errors"
	"fmt"
	"io/fs"
	"os"

	"bfsd/internal/base/terminal"
	"bfsd/internal/cluster/clusterdir"
	"bfsd/replica/auth"
	"bfsd/replica/wire"
)

const outdatedKeyAdvice = "Either cluster.toml or the key is outdated: after bfsd init --replace, all members need the new cluster.toml."

// key checks the private key of any member.
func (x *examination) key(path string) {
	identity, err := clusterdir.ReadKey(path, x.PassphraseFile)
	if err != nil {
		x.unreadableKey(err)
	} else if _, err := x.cluster.Keyring(identity); err != nil {
		x.findCoded(badKey, Wrong, "key", outdatedKeyAdvice, "%s does not fit %s: %v", terminal.Quote(path), terminal.Quote(x.Config), err)
	} else {
		x.ok("key", "%s is the key of %v, and private", terminal.Quote(path), identity.Principal)
	}
}

func (x *examination) unreadableKey(err error) {
	switch {
	case errors.Is(err, auth.ErrPassphraseRequired):
		x.find(Warning, "key", "Name the passphrase, to check the key: --passphrase-file FILE.", "%v", err)
	case errors.Is(err, fs.ErrNotExist):
		x.findCoded(badKey, Wrong, "key", "Name its file with --key: the service has it in /etc/bfsd/replica-I/key. If it is gone, restore it from a copy; a new key is the last resort, for one replica while the others work.", "%v", err)
	default:
		x.findCoded(badKey, Wrong, "key", "Each member needs its own key, in a file that only it may read. If others may have read it, replace it: bfsd member replace for a replica, bfsd key replace for a gateway.", "%v", err)
	}
}

// replicaKeys judges a replica's keys as its start would, and returns 0 if they give it no role.
// runs says that the replica runs on this machine.
func (x *examination) replicaKeys(id wire.ReplicaID, dir, given string, runs bool) clusterdir.Role {
	keys, err := clusterdir.ReadReplicaKeys(x.file, id, dir, given, x.PassphraseFile)
	if errors.Is(err, fs.ErrNotExist) && x.chain.Epoch() > 0 {
		const where = "Name its data directory with --dir: the service has /var/lib/bfsd/replica-I."
		if runs {
			x.find(Warning, "key", where, "replica %d runs, but %s does not have its key", id, terminal.Quote(dir))
		} else {
			x.findCoded(badKey, Wrong, "key", where, "%v", clusterdir.KeyLost(id, dir, x.chain.Epoch()))
		}
		return 0
	}
	if err != nil {
		x.unreadableKey(err)
		return 0
	}
	s, err := keys.Standing(x.file, x.chain)
	switch {
	case errors.Is(err, clusterdir.ErrKeyLost):
		x.findCoded(badKey, Wrong, "key", "A copy of its first key does not help: delete such copies.", "%v", err)
	case err != nil:
		x.findCoded(badKey, Wrong, "key", outdatedKeyAdvice, "%s does not fit %s: %v", given, terminal.Quote(x.Config), err)
	case s.Role == clusterdir.Retired:
		x.findCoded(badKey, Wrong, "key", "Switch it off once bfsd member has said so. To serve again, it needs a new key from bfsd member replace or grow.", "this replica %d is retired: it has no key for epoch %d", id, x.chain.Epoch())
	case s.Role == clusterdir.Newcomer:
		x.findCoded(newcomerKey, Fine, "key", "", "%s is the key of a newcomer, and private", terminal.Quote(s.KeyFile))
	default:
		x.ok("key", "%s is the key of replica %d, and private", terminal.Quote(s.KeyFile), id)
		inUse, _ := os.Stat(s.KeyFile) // nil is not the same as any file
		if old, err := os.Stat(given); err == nil && !os.SameFile(old, inUse) {
			x.findCoded(oldKey, Warning, "old key", fmt.Sprintf("Delete it, and all copies of it. Keep %s.", terminal.Quote(s.KeyFile)), "%s is of an ended epoch, and useful only to a thief", given)
		}
	}
	return s.Role
}
