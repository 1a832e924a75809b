package main

import (
	"path/filepath"
	"strings"
	"testing"

	"bfsd/internal/base/exit"
	"bfsd/internal/client/nfsclient"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
	"bfsd/nfs/nfs3"
)

// wantRoot fails unless root on a host can make a directory in /, which belongs to root, or is refused.
func (s *twoHosts) wantRoot(from, name string, may bool) {
	s.t.Helper()
	nc, err := s.dial(origin{address: from, reserved: true}, sharedNFS)
	kit.Must(s.t, err)
	c := nfsclient.New(nc).As(0, 0)
	defer c.Close()
	root, err := c.Mount(s.t.Context(), "/")
	kit.Must(s.t, err)
	_, err = c.Mkdir(s.t.Context(), root, name, nfs3.Sattr{})
	if (may && err != nil) || (!may && !isRefusal(err)) {
		s.t.Fatalf("root on %s should be able to make %s: %t. Its error is %v", from, name, may, err)
	}
}

func (s *twoHosts) share(flags ...string) *harness.Server {
	return s.start(append([]string{"up", "--dir", s.dir, "--nfs", sharedNFS}, flags...)...)
}

// A mount whose root is refused loses what it has not written.
func TestSharingAnUpgradedClusterSquashesNoRootThatIsAtWork(t *testing.T) {
	tier.Check(t)
	s := newOfLevel10(t, serverAddress)
	up := s.share()
	s.wantRoot(officeAddress, "before", true)
	up.Stop()

	up = s.share("--nfs-clients", officeNetwork+","+labNetwork)
	s.wantRoot(officeAddress, "after", true)
	s.wantRoot(serverAddress, "own", true)
	s.wantRoot(labAddress, "lab", false)
	s.wantMount(strangerAddress, false)
	if shown := s.want(exit.OK, "export-policy show"); strings.Contains(shown, serverAddress) {
		t.Errorf("the policy keeps an address that another host may get:\n%s", shown)
	}
	up.Stop()

	s.share("--nfs-clients", officeNetwork, "--squash", "root")
	s.wantRoot(officeAddress, "squashed", false)
}

func TestUpAdmitsANetworkOfWhichItServesAPart(t *testing.T) {
	tier.Check(t)
	s := newTwoHosts(t)
	s.share("--durability", "os", "--max-bytes", "64MiB", "--nfs-clients", officeAddress).Stop()
	s.share("--nfs-clients", "0.0.0.0/0")
	s.wantRoot(labAddress, "lab", false)
	s.wantRoot(serverAddress, "own", true)
}

// The first policy of bfsd up has no front_ends.
func TestAGatewayWithNamedDirectoriesGetsNoOthersInATrialCluster(t *testing.T) {
	tier.Check(t)
	s := newShared(t, "")
	s.wantRoot(serverAddress, "payroll", true)
	s.want(exit.OK, "gateway add hr --export /payroll", "It may read and change /payroll", "It may not use /.")
	s.want(exit.OK, "gateway add laptop", "no rights")
	s.wantRoot(serverAddress, "still", true)
}

func TestARestoreGivesANamedNetworkNoMoreThanItHad(t *testing.T) {
	tier.Check(t)
	s := newShared(t, "")
	s.want(exit.OK, "export-policy allow --front-end gateway --read-only --nfs-clients "+officeNetwork)
	archive := filepath.Join(t.TempDir(), "backup.tar")
	s.want(exit.OK, "backup create --output "+archive)
	restored := newTwoHosts(t)
	code, said := restored.exit(append([]string{"backup", "restore", archive, "--no-trust", "--nfs-clients", officeNetwork}, restored.placement()...)...)
	if code != exit.OK {
		t.Fatal(said)
	}
	restored.share()
	shown := restored.want(exit.OK, "export-policy show", officeNetwork)
	for entry := range strings.SplitSeq(shown, "[[export]]") {
		if strings.Contains(entry, officeNetwork) && (!strings.Contains(entry, "read_only") || strings.Contains(entry, "replica")) {
			t.Errorf("the network could only read, at the gateway, and now has:%s", entry)
		}
	}
}

// A gateway knows its own host at that address only at the next level, and from the next release on.
func TestAKeptOwnHostKeepsItsAddress(t *testing.T) {
	tier.Check(t)
	s := newOfLevel10(t, serverAddress)
	s.share()
	s.want(exit.OK, "export-policy upgrade --keep-hosts desk")
	s.want(exit.OK, "export-policy show", serverAddress+"/32")
	s.wantMount(officeAddress, false)
}
