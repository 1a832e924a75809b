package e2e

import (
	"fmt"
	"testing"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/testbin"
	"bfsd/internal/test/tier"
)

// Linux turns flock on NFS into a lock of all bytes, which is exclusive only for a writer.
func TestCommandsWorkWithTheirKeysOnAnNFSMount(t *testing.T) {
	tier.Long(t)
	takeTurn(t)
	s, dir := harness.NewSite(t), t.TempDir()
	harness.StartUp(s, dir)
	g := s.Guest()
	harness.RunScript(t, g, fmt.Sprintf(`bfsd=%s; from=%s; cd %s
		cp -a $from/cluster.toml $from/operator-102 $from/backup-101 .
		$bfsd snapshot create monday
		$bfsd backup create --output monday.tar
		$bfsd backup restore monday.tar --dir new --hosts a,b,c,d

		mkdir replica-1
		exec 8<>operator-102/key 9<>replica-1/lock
		flock 8; flock 9
		$bfsd snapshot list 2>&1 | grep 'uses this key'
		$bfsd init --replace 1 --dir . 2>&1 | grep "is running from"

		mkdir /run/readonly; mount --bind -o ro . /run/readonly; cd /run/readonly
		$bfsd snapshot list 2>&1 | grep 'uses this key'
		flock -u 8
		$bfsd snapshot list | grep monday`, testbin.Bfsd(t), dir, s.Mount(g, harness.Port)))
}
