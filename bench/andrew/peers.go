package main

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"time"

	"bfsd/internal/test/netns"
)

// peer is a file system with three copies that survives crashes, behind nfs-ganesha. All its
// daemons run in Ganesha's namespaces.
type peer struct {
	title    string            // for readers
	script   string            // starts the daemons, and returns when the file system serves
	export   string            // its root, for Ganesha
	programs map[string]string // with their Debian packages
	daemon   string            // prints the version for --version
}

var (
	//go:embed ceph.sh
	cephScript string
	//go:embed gluster.sh
	glusterScript string
)

// peers has them by the name of their target, which is also that of Ganesha's FSAL.
var peers = map[string]peer{
	targetCeph: {
		title: "Ceph", script: cephScript, export: "/", daemon: "ceph-osd",
		programs: map[string]string{
			"ceph": "ceph-common", "monmaptool": "ceph-base", "ceph-mon": "ceph-mon", "ceph-osd": "ceph-osd", "ceph-mds": "ceph-mds",
		},
	},
	targetGluster: {
		title: "GlusterFS", script: glusterScript, export: "/files", daemon: "glusterd",
		programs: map[string]string{"glusterd": "glusterfs-server"},
	},
}

// peerStartTimeout allows for Ceph, which first writes its disks in full.
const peerStartTimeout = 5 * time.Minute

func missingCeph(o options) error    { return missingPeer(o, targetCeph) }
func missingGluster(o options) error { return missingPeer(o, targetGluster) }

func missingPeer(o options, name string) error {
	if o.Network != "" || o.Flush > 0 || o.Neighbour || o.mostMachines() > 1 {
		return errors.New("all its copies share one host, disk and gateway, so it runs without --network, --flush, --neighbour and --machines")
	}
	missing := netns.Missing(peers[name].programs)
	if !hasFSAL(name) {
		missing = append(missing, "nfs-ganesha-"+name)
	}
	if len(missing) > 0 {
		return fmt.Errorf("the Debian package %s is not installed (make bench-peers installs it)", missing[0])
	}
	return missingGanesha(name)
}

func startPeer(ctx context.Context, b *benchmark, s *server, t trial) error {
	p := peers[s.name]
	s.export = p.export
	s.startTimeout = peerStartTimeout
	// A copy has space for the files twice, because overwritten and removed data stay for a while.
	const logsMiB = 512
	_, size := b.workload.Space()
	diskMiB := logsMiB + 2*size>>20
	env := []string{"DIR=" + s.dir, "HOST=" + s.host, "DISK_MIB=" + strconv.FormatInt(diskMiB, 10)}
	return runGanesha(ctx, s, strings.ToUpper(s.name), t.target.version, p.script, env...)
}

// peerVersions names the releases behind the targets that are peers, by label.
func (b *benchmark) peerVersions(ctx context.Context) (map[string]string, error) {
	versions := map[string]string{}
	for _, t := range b.targets {
		p, isPeer := peers[t.name]
		if !isPeer {
			continue
		}
		own, err := versionOf(ctx, p.daemon, "--version")
		if err != nil {
			return nil, err
		}
		ganesha, err := versionOf(ctx, "ganesha.nfsd", "-v")
		if err != nil {
			return nil, err
		}
		versions[t.label()] = fmt.Sprintf("%s %s behind nfs-ganesha %s", p.title, own, ganesha)
	}
	return versions, nil
}

var versionNumber = regexp.MustCompile(`\d+(\.\d+)+`)

func versionOf(ctx context.Context, program, flag string) (string, error) {
	out, err := exec.CommandContext(ctx, program, flag).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("ask %s for its version: %w: %s", program, err, out)
	}
	version := versionNumber.Find(out)
	if version == nil {
		return "", fmt.Errorf("ask %s for its version: it says %q", program, out)
	}
	return string(version), nil
}
