package main

import (
	"context"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"bfsd/internal/admin/doctor"
	"bfsd/internal/base/exit"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
)

// newOfLevel10 makes a cluster of release 0.11 whose gateway desk serves every host.
func newOfLevel10(t *testing.T, host string) *twoHosts {
	s := newTwoHosts(t)
	hosts := strings.Join(slices.Repeat([]string{host}, 4), ",")
	code, said := s.exit("init", "--dir", s.dir, "--hosts", hosts, "--gateways", "desk", "--durability", "os", "--max-bytes", "64MiB")
	if code != exit.OK {
		t.Fatal(said)
	}
	toLevel10(s.t, s.config(), "\n[[export]]\npath = '/'\nfront_ends = ['desk']\n")
	return s
}

func TestTheLevelIsHeldUntilAnOperatorSaysWhoKeepsAnOpenGateway(t *testing.T) {
	tier.Check(t)
	s := newOfLevel10(t, serverAddress)
	up := s.start("up", "--dir", s.dir, "--nfs", sharedNFS)
	says := func() bool { return strings.Contains(up.Output.String(), "--keep-hosts desk") }
	harness.Await(t, "the advice of bfsd up", says, up.Output.String)
	s.want(exit.OK, "wait")
	for _, command := range []string{"status", "doctor"} {
		code, said := s.exit(command, "--timeout", "1m", "--config", s.config())
		if code == exit.OK || !strings.Contains(said, doctor.HeldText) || !strings.Contains(said, "export-policy upgrade --config") {
			t.Errorf("%s exits with %d, and says:\n%s", command, code, said)
		}
	}
	s.want(exit.Failure, "export-policy upgrade --yes", "desk: the new defaults would lock out any other host", "nothing has changed", "--force")
	s.want(exit.Usage, "export-policy upgrade --keep-hosts nobody="+officeNetwork, "no front end")
	s.wantMount(strangerAddress, true)

	s.want(exit.OK, "export-policy upgrade --keep-hosts desk="+officeNetwork)
	s.awaitLevel11()
	s.wantMount(officeAddress, true)
	s.wantMount(strangerAddress, false)
	s.want(exit.OK, "status --timeout 1m")
	s.want(exit.OK, "export-policy upgrade", "upgraded already")
	s.want(exit.Failure, "export-policy upgrade --keep-hosts desk="+labNetwork, "export-policy allow")
	s.wantMount(labAddress, false)
}

func TestAForcedUpgradeLeavesAGatewayToItsOwnHost(t *testing.T) {
	tier.Check(t)
	s := newOfLevel10(t, serverAddress)
	s.start("up", "--dir", s.dir, "--nfs", sharedNFS)
	s.want(exit.OK, "export-policy upgrade --force --yes", "would lock out any other host")
	s.awaitLevel11()
	s.wantMount(officeAddress, false)
	s.wantMount("127.0.0.1", true)
}

func TestDeployLeavesADecisionThatLocksSomebodyOutToTheOperator(t *testing.T) {
	tier.Check(t)
	dir, s := filepath.Join(t.TempDir(), "cluster"), harness.Local(t)
	config := filepath.Join(dir, "cluster.toml")
	s.Init(dir, "--gateways", "desk,laptop", "--durability", "os", "--max-bytes", "64MiB")
	toLevel10(t, config, "\n[[export]]\npath = '/'\nfront_ends = ['desk', 'laptop']\nsquash = 'all'\nanon_uid = 1002\nanon_gid = 1002\n")
	port := s.NFSPort()
	s.Launch(s.Command(context.WithoutCancel(t.Context()), "up", "--dir", dir, "--nfs", s.Addr(port), "--status", s.Addr(port+49))).AwaitReady()
	var said strings.Builder
	p := &process{ctx: t.Context(), stdout: &said, stderr: &said, log: slog.New(slog.DiscardHandler)}
	var found []doctor.Finding
	harness.Await(t, "the list of those who would be locked out", func() bool {
		var err error
		found, err = deployCmd{configFlag: configFlag{config}}.examine(p, true)
		kit.Must(t, err)
		if said.Len() > 0 {
			t.Fatalf("deploy has decided:\n%s", &said)
		}
		return slices.ContainsFunc(found, func(f doctor.Finding) bool { return strings.Contains(f.Advice, "--keep-hosts laptop") })
	}, func() string { return fmt.Sprint(found) })
}

func TestUpOnLoopbackUpgradesThePolicyByItself(t *testing.T) {
	tier.Check(t)
	s := newOfLevel10(t, "127.0.0.1")
	s.start("up", "--dir", s.dir)
	s.awaitLevel11()
	s.want(exit.OK, "export-policy upgrade", "upgraded already")
	shown := s.want(exit.OK, "export-policy show", "front_ends = ['desk']")
	if strings.Contains(shown, "machines") {
		t.Errorf("the policy names other hosts:\n%s", shown)
	}
}
