package clusterdir

import (
	"bufio"
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"bfsd/replica/config"
	"bfsd/replica/epoch"
	"bfsd/replica/epoch/follow"
	"bfsd/replica/transport"
)

// Chain is the file in which a directory keeps a cluster's changes of replicas. Its name has the
// cluster's id, because the directory may serve another cluster later.
func Chain(dir string, cluster *config.Cluster) string {
	return filepath.Join(dir, "chain-"+cluster.ID.String())
}

// Follow reads a cluster.toml, and finds the current replicas. If none answers, they are the newest
// that this machine knows.
func Follow(ctx context.Context, configPath string, dial transport.Dial) (*follow.Keeper, error) {
	file, err := config.Load(configPath)
	if err != nil {
		return nil, err
	}
	epochs, err := OpenChain(file, configPath)
	if err == nil {
		Refresh(ctx, epochs, dial)
	}
	return epochs, err
}

// refreshTimeout is how long a machine that is off can delay a command.
const refreshTimeout = 3 * time.Second

// Refresh asks the replicas for their chains. It hides failures: whatever the caller does next with
// the replicas explains better why they do not answer.
func Refresh(ctx context.Context, epochs *follow.Keeper, dial transport.Dial) {
	_ = epochs.RefreshWithin(ctx, dial, refreshTimeout)
}

// RefreshPart returns the part of a command's timeout in which it may Refresh, and a function that
// ends that part and returns how long it took. The command's first wait must be shorter by so much,
// or it would end late. The rest suffices for a quorum, also if one replica is silent.
func RefreshPart(ctx context.Context, timeout time.Duration) (part context.Context, end func() time.Duration) {
	began := time.Now()
	part, cancel := context.WithTimeout(ctx, timeout/2)
	return part, func() time.Duration {
		cancel()
		return min(time.Since(began), timeout/2)
	}
}

// OpenChain opens the chain that commands keep beside a cluster.toml, if they may write there. It
// uses no network.
func OpenChain(file *config.Cluster, configPath string) (*follow.Keeper, error) {
	epochs, err := follow.Open(file, Chain(filepath.Dir(configPath), file), follow.BestEffort(), follow.Log(slog.New(slog.DiscardHandler)))
	if err != nil {
		return nil, err
	}
	return epochs, LearnNearby(epochs, configPath)
}

// LearnNearby adds the valid links that others on this machine have stored: beside a cluster.toml,
// in the directories there, and in those of the systemd units. All addresses in that file may be
// gone by now.
func LearnNearby(epochs *follow.Keeper, configPath string) error {
	for _, dir := range nearbyDirs(filepath.Dir(configPath)) {
		if err := learn(epochs, Chain(dir, epochs.Chain().Cluster())); err != nil {
			return err
		}
	}
	return nil
}

func nearbyDirs(here string) []string {
	own := append([]string{here}, subdirectories(here)...)
	if RecordedCopy(here) != (Copy{}) { // the units' chains would lead it to the original's replicas
		return own
	}
	return slices.Concat(own, []string{"/var/lib/bfsd-gateway"}, subdirectories("/var/lib/bfsd"))
}

// Proven follows the changes of replicas that a cluster file can prove by the links in some files,
// which may lie. The result stores nothing.
func Proven(file *config.Cluster, chains []string) (*follow.Keeper, error) {
	epochs, err := follow.Open(file, "", follow.Log(slog.New(slog.DiscardHandler)))
	if err != nil {
		return nil, err
	}
	for _, path := range chains {
		if err := learn(epochs, path); err != nil {
			return nil, err
		}
	}
	return epochs, nil
}

// subdirectories returns none of a directory that cannot be read. It looks only at names that
// members' directories have, because another one may be a mount that hangs.
func subdirectories(dir string) (paths []string) {
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), "replica-") || strings.HasPrefix(e.Name(), "gateway-") {
			paths = append(paths, filepath.Join(dir, e.Name()))
		}
		if strings.HasPrefix(e.Name(), "joining") && e.IsDir() { // has newcomers whose usual name was taken
			paths = append(paths, subdirectories(filepath.Join(dir, e.Name()))...)
		}
	}
	return paths
}

// learn fails only if a link cannot be stored.
func learn(epochs *follow.Keeper, path string) error {
	f, err := os.OpenFile(path, os.O_RDONLY|unix.O_NONBLOCK, 0)
	if err != nil {
		return nil // most directories have none, or belong to another user
	}
	defer f.Close()
	lines := bufio.NewScanner(f)
	lines.Buffer(nil, epoch.EncodedMax+1)
	for lines.Scan() {
		link, err := epoch.DecodeLink(lines.Bytes())
		chain := epochs.Chain()
		if err != nil || link.Change.Epoch != chain.Epoch()+1 {
			continue
		}
		if _, err := chain.Extend(link); err == nil { // the valid link that ends the newest epoch
			if err := epochs.Adopt(link); err != nil {
				return err
			}
		}
	}
	return nil
}
