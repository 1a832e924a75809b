package conformance

import (
	"fmt"
	"strings"
	"testing"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/kernelclient"
	"bfsd/internal/test/kernelclient/kerneltest"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/prereq"
	"bfsd/internal/test/tier"
)

// TestAccessControlLists compares lists with those of ext4 by NFS 3, and with those of knfsd by 4.2.
// knfsd runs on the newest kernel, because that of Linux 6.1 does not complete a default list that
// lacks the owner, the group or the others. BFSD_SIZE is the number of histories for each mount.
func TestAccessControlLists(t *testing.T) {
	tier.Long(t)
	n := kerneltest.Network(t, kernelclient.UML.Available, kernelclient.VM.Available)
	prereq.Program(t, "rpc.nfsd")
	s := harness.Site{T: t, Network: n}
	s.Start("plain", "--nfs", s.Addr(serverPort))
	older, newest := startClient(t, n, kernelclient.UML, version3), startClient(t, n, kernelclient.VM, version3, "nfsd")
	newest.startKnfsd(t)
	kit.Must(t, older.guest.MountDisk(t.Context(), localDisk), newest.guest.MountDisk(t.Context(), localDisk))
	for _, mount := range []struct {
		name         string
		machine      *client
		version      version
		histories    int
		tier, copies func(testing.TB)
	}{
		{"NFS 3 by Linux 6.1", older, version3, 10, tier.Long, tier.Long},
		{"NFS 4.2 by Linux 6.1", older, version42, 6, tier.Long, tier.Long},
		{"NFS 3 by the newest kernel", newest, version3, 2, tier.Long, tier.Hours},
		{"NFS 4.2 by the newest kernel", newest, version42, 2, tier.Hours, tier.Hours},
	} {
		t.Run(mount.name, func(t *testing.T) {
			mount.tier(t)
			c := mount.machine.besideKnfsd(t, newest.guest.Address(), mount.version)
			t.Run("corners", c.checkCorners)
			t.Run("histories", func(t *testing.T) { c.checkHistories(t, tier.Size(t, tier.Stretch(1, 4)*mount.histories)) })
			t.Run("copies", func(t *testing.T) {
				mount.copies(t)
				c.checkCopies(t)
			})
		})
	}
}

const (
	localDisk      = "/mnt/disk"
	knfsdExport    = "/mnt/export"
	knfsdPort      = 2049
	knfsdMountPort = 20048
)

// startKnfsd makes the client's machine serve a tmpfs. Without leases it gives no delegations, so
// that clients ask it whatever they ask bfsd.
func (c *client) startKnfsd(t *testing.T) {
	t.Helper()
	c.script(fmt.Sprintf("echo 0 >/proc/sys/fs/leases-enable\nEXPORT=%s MOUNT_PORT=%d DISK= VERSION=4\n%s",
		knfsdExport, knfsdMountPort, kit.Read(t, "../../../bench/andrew/knfsd.sh")))
}

// aclClient has a directory on bfsd, one on ext4 and one on knfsd. One of the last two is its reference.
type aclClient struct {
	*client
	disk, knfsd string
}

// besideKnfsd mounts bfsd and the knfsd at an address by one version.
func (c *client) besideKnfsd(t *testing.T, address string, v version) aclClient {
	t.Helper()
	options := kernelclient.MountOptions{Server: address, Port: knfsdPort, Version: v.major, Minor: v.minor}
	if v == version3 {
		options.Export, options.MountPort = knfsdExport, knfsdMountPort
	}
	knfsd, err := c.guest.Mount(t.Context(), options)
	kit.Must(t, err)
	dir := fmt.Sprintf("/%s%d", c.guest.Kind(), v.major)
	x := aclClient{&client{t: t, guest: c.guest, version: v}, localDisk + dir, knfsd + dir}
	x.mount, x.reference, x.known = x.mountServer()+dir, x.knfsd, knfsdDifferences
	if v == version3 {
		x.reference, x.known = x.disk, ext4Differences
	}
	x.script(name("mkdir -m 777", x.mount, x.disk, x.knfsd))
	return x
}

// outcomes runs a script in a new directory below parent.
func (c aclClient) outcomes(t *testing.T, parent string, steps []string) []Outcome {
	t.Helper()
	c.batches++
	var result [][]Transcript
	in := RunRequest{Dirs: [][]string{{fmt.Sprint(parent, "/run", c.batches)}}, Cases: []Case{{Steps: steps}}}
	kit.Must(t, c.guest.Call(t.Context(), "conformance.run", in, &result, nil))
	return result[0][0].Outcomes
}

func mustSucceed(t *testing.T, steps []string, outcomes []Outcome) {
	t.Helper()
	for i, o := range outcomes {
		if o.Err != "" {
			t.Fatalf("%s: %v", strings.Join(steps[:i+1], "; "), o)
		}
	}
}
