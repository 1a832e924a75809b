package supervisor

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"time"

	"bfsd/internal/admin/doctor"
	"bfsd/internal/base/resolve"
	"bfsd/internal/base/terminal"
	"bfsd/internal/client/nfsclient"
	"bfsd/internal/cluster/listen"
	"bfsd/internal/server"
	"bfsd/nfs/mount"
	"bfsd/nfs/rpc"
	"bfsd/replica/config"
)

// loadingPhases describes the replicas that are still starting; "" if none is. The text changes
// while they make progress.
func loadingPhases(ctx context.Context, cluster *config.Cluster) string {
	var phases []string
	for _, r := range doctor.Ask(ctx, cluster, 5*time.Second).Replicas {
		if r.Rejoin.How.Starting() {
			phases = append(phases, fmt.Sprintf("replica %d: %s, %s", r.ID, r.Rejoin.How, terminal.Size(r.Rejoin.LoadedBytes)))
		}
	}
	return strings.Join(phases, "; ")
}

// lostStores returns lines of advice if replicas wait because they lack their stores; otherwise "".
func lostStores(ctx context.Context, cluster *config.Cluster) string {
	advice := doctor.Ask(ctx, cluster, 5*time.Second).StrandedAdvice(cluster)
	if advice == "" {
		return ""
	}
	return "\n" + advice + "\nTo begin empty instead, end this command, and run it with another --dir."
}

// frontEndGrace is how long replicas may take to serve NFS after the group has answered its first
// call. One that takes longer is down, or loads much.
const frontEndGrace = 10 * time.Second

// awaitFrontEnds waits until the replicas that run accept NFS connections too, but no longer than
// frontEndGrace.
func awaitFrontEnds(ctx context.Context, cluster *config.Cluster, replicas []*clusterProcess) {
	ctx, cancel := context.WithTimeout(ctx, frontEndGrace)
	defer cancel()
	again := time.Tick(20 * time.Millisecond)
	for _, process := range replicas {
		r := cluster.Replicas[process.home.ID]
		for r.NFS != "" && process.Running() == nil {
			if resolve.Probe(ctx, r.NFS, frontEndGrace) == nil {
				break
			}
			select {
			case <-again:
			case <-ctx.Done():
				return
			}
		}
	}
}

// isStandardFree reports whether nobody listens at the standard port of an address's host.
func isStandardFree(ctx context.Context, addr string) bool {
	host, _, _ := net.SplitHostPort(addr)
	probe, err := listen.TCP(ctx, "NFS at the standard port", net.JoinHostPort(host, server.StandardPort))
	return err == nil && probe.Close() == nil
}

// servesStandard reports whether the standard port of an address has the same files. A running copy of
// the cluster may have them, too, so the port must have been free before.
func servesStandard(ctx context.Context, addr string) bool {
	host, port, err := net.SplitHostPort(addr)
	if err != nil || port == server.StandardPort {
		return err == nil
	}
	root, err := answeringRoot(ctx, addr)
	other, otherErr := answeringRoot(ctx, net.JoinHostPort(host, server.StandardPort))
	return err == nil && otherErr == nil && root == other
}

// startTimeout is how long a starting cluster may take to answer its first call, or to load more of
// a large state.
const startTimeout = 2 * time.Minute

// silenceMax is how long a start may take before the user is told what it waits for.
const silenceMax = 10 * time.Second

// waitReady returns once the gateway has answered a call, be it with a refusal. Up to f replicas may
// end before that, as at any other time. It gives up when nothing has changed for the time of the
// timeout.
func waitReady(ctx context.Context, stderr io.Writer, addr string, running []*clusterProcess, cluster *config.Cluster, timeout time.Duration) error {
	loading := ""
	over, silent := time.After(timeout), time.After(silenceMax)
	again := time.Tick(20 * time.Millisecond)
	for {
		lastErr := FirstCall(ctx, addr)
		_, requiresTLS := errors.AsType[*rpc.DeniedError](lastErr)
		if lastErr == nil || isRefusal(lastErr) || requiresTLS {
			return nil
		}
		ended := 0
		for _, c := range running {
			if c.Running() == nil {
				continue
			}
			if ended++; ended > cluster.F() || !c.isReplica() {
				return fmt.Errorf("starting the cluster: %s ended (%s); the end of its log %s:\n%s", c.Name, c.How(), terminal.Quote(c.logPath), c.LastWords(wordsShown))
			}
		}
		select {
		case <-again:
		case <-ctx.Done():
			return errors.New("starting the cluster: stopped before it was ready")
		case <-silent:
			fmt.Fprintf(stderr, "bfsd up: the cluster has not answered yet (%v); waiting for it%s\n", lastErr, lostStores(ctx, cluster))
		case <-over:
			before := loading
			if loading = loadingPhases(ctx, cluster); loading == before {
				return fmt.Errorf("starting the cluster: no answer within %v (%w); the processes' logs are beside their data%s", timeout, lastErr, lostStores(ctx, cluster))
			}
			if loading != "" {
				fmt.Fprintf(stderr, "bfsd up: the cluster is still loading its files: %s\n", loading)
			}
			over = time.After(timeout)
		}
	}
}

// FirstCall mounts the root and reads its attributes, as a kernel would: one operation through the
// whole group.
func FirstCall(ctx context.Context, addr string) error {
	_, err := answeringRoot(ctx, addr)
	return err
}

// isRefusal reports whether the export policy has refused a mount. Only a quorum can say so.
func isRefusal(err error) bool {
	var refused *nfsclient.MountError
	return errors.As(err, &refused) && refused.Status == mount.ErrAcces
}

func answeringRoot(ctx context.Context, addr string) (handle string, err error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	client, err := nfsclient.Dial(ctx, addr)
	if err != nil {
		return "", err
	}
	defer client.Close()
	root, err := client.Mount(ctx, "/")
	if err != nil {
		return "", err
	}
	_, err = client.GetAttr(ctx, root)
	return string(root), err
}
