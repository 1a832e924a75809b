package clusterdir

import (
	"errors"
	"fmt"
	"os"
	"syscall"
)

// EnterStopped makes a stopped member's data directory the working directory, and locks it. Root
// becomes its owner for good: a member that an attacker has owned may have left symbolic links
// there, through which root would move any file of the machine.
func EnterStopped(dir string) (release func(), err error) {
	if err := os.Chdir(dir); err != nil { // the owner may have no access to the directories above
		return nil, err
	}
	var owner syscall.Stat_t
	if err := syscall.Stat(".", &owner); err != nil {
		return nil, err
	}
	if os.Geteuid() == 0 && owner.Uid != 0 {
		err := errors.Join(syscall.Setgroups(nil), syscall.Setgid(int(owner.Gid)), syscall.Setuid(int(owner.Uid)))
		if err != nil {
			return nil, fmt.Errorf("becoming its owner, %s: %w", userName(owner.Uid), err)
		}
	}
	if !HasRun(".") { // a lock file would make a mistyped directory look like a member's
		return func() {}, nil
	}
	if InUse(".") {
		return nil, errors.New("another bfsd process is using it; stop that one first")
	}
	return Lock(".")
}
