package main

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"bfsd/internal/base/exit"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
)

// newShared runs a new cluster on a network address, whose only entry is for its gateway if there are fields.
func newShared(t *testing.T, fields string) *twoHosts {
	s := newTwoHosts(t)
	s.start("up", "--dir", s.dir, "--nfs", sharedNFS, "--durability", "os", "--max-bytes", "64MiB")
	if fields != "" {
		policy := "version = 0\n[[export]]\npath = '/'\nfront_ends = ['gateway']\n" + fields
		s.want(exit.OK, "export-policy set "+kit.Write(t, filepath.Join(t.TempDir(), "policy.toml"), policy, 0o600))
	}
	return s
}

func TestTheCommandInTheLogAdmitsOnlyTheRefusedHost(t *testing.T) {
	tier.Check(t)
	s := newShared(t, "")
	s.wantMount(officeAddress, false)
	var log string
	var command []string
	harness.Await(t, "the refusal in the log", func() bool {
		log = kit.Read(t, filepath.Join(s.dir, "gateway-100", "log"))
		command = regexp.MustCompile(`admit_with="bfsd (export-policy allow [^"]*)"`).FindStringSubmatch(log)
		return command != nil
	}, func() string { return log })
	s.want(exit.Usage, "export-policy allow --front-end nobody", "no front end")
	s.want(exit.Usage, "export-policy allow --front-end gateway --nfs-clients 10.1.0.1/8", "--nfs-clients")
	s.want(exit.Failure, "export-policy allow --front-end gateway --export /none", "create it first")
	s.want(exit.OK, command[1])
	s.wantMount(officeAddress, true)
	s.wantMount(labAddress, false)
	s.want(exit.OK, "export-policy show", "version = 1", "squash = 'root'")
}

// The flag says that users become nobody, so they must not become the user of a bound gateway.
func TestAllowSquashesToNobodyAtABoundGateway(t *testing.T) {
	tier.Check(t)
	s := newShared(t, "squash = 'all'\nanon_uid = 1002\nanon_gid = 1002\n")
	s.want(exit.OK, "export-policy allow --front-end gateway --squash all --nfs-clients "+officeNetwork)
	shown := s.want(exit.OK, "export-policy show", officeNetwork)
	for entry := range strings.SplitSeq(shown, "[[export]]") {
		if strings.Contains(entry, officeNetwork) && strings.Contains(entry, "1002") {
			t.Errorf("the network acts as user 1002:\n%s", shown)
		}
	}
}

func TestRemovingAMachineFailsAtAFrontEndForEverybody(t *testing.T) {
	tier.Check(t)
	s := newShared(t, "machines = ['0.0.0.0/0', '::/0']\n")
	s.want(exit.OK, "tls enable gateway "+serverAddress)
	s.want(exit.OK, "machine add tablet --export /")
	s.want(exit.Failure, "machine remove tablet --yes", "no longer names tablet", "tablet is not locked out", "export-policy close", "--front-end gateway")
	s.wantMount(strangerAddress, true)
	s.want(exit.OK, "export-policy close --front-end gateway")
	s.wantMount(strangerAddress, false)
}
