package main

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"

	"github.com/alecthomas/kong"

	"bfsd/internal/admin/supervisor"
	"bfsd/internal/base/exit"
	"bfsd/internal/base/terminal"
	"bfsd/internal/cluster/clusterdir"
	"bfsd/internal/cluster/sizing"
	"bfsd/replica/config"
	"bfsd/replica/store"
)

type upCmd struct {
	Dir        string `default:"bfsd-data" placeholder:"DIR" nonempty:"" help:"The cluster's directory (${default}); created if missing."`
	NFS        string `name:"nfs" default:"127.0.0.1:12049" placeholder:"HOST:PORT" help:"The gateway serves NFS and MOUNT here (${default}); the replicas listen on HOST too."`
	Status     string `placeholder:"HOST:PORT" help:"The gateway serves the status page and its metrics here (default: port 12080 on loopback, or the next free port)."`
	Replicas   int    `placeholder:"N" help:"How many replicas a new cluster gets: 3f+1 to tolerate f faulty ones (4)."`
	Durability string `placeholder:"memory|os|disk" help:"What an acknowledged write survives: memory (f replicas' loss), os (kill -9 of all), disk (a power cut of all; the default of a new cluster)."`
	TakeOver   bool   `help:"The directory is a copy that replaces its original: serve the original's mounts."`

	NFSClients []string `name:"nfs-clients" nonempty:"" placeholder:"NETWORK" help:"Let hosts on these networks, such as 10.0.0.0/24, mount the gateways as this machine may. They stay in the export policy (default: only this machine mounts)."`
	squashFlag
	limitFlags
	frontendFlags
}

func (upCmd) Help() string {
	return `Makes a cluster with its keys under --dir if there is none, starts a process for each replica and a gateway, and prints how to mount the file system, then the line "ready" once it answers calls. Ctrl-C or SIGTERM stops all of them; the data are there at the next start (unless durability is memory).

Each replica's directory DIR/replica-I holds its key, its data, its log and, while it runs, its pid. If a replica stops, the others go on, and a message says how to restart it. After bfsd member has changed the replicas, it runs the gateway and those that are on this machine.`
}

func (c upCmd) Run(p *process, line *kong.Context) error {
	host, _, err := net.SplitHostPort(c.NFS)
	if err != nil {
		return exit.With(exit.Usage, fmt.Errorf("--nfs %s: want HOST:PORT, such as 127.0.0.1:12049: %w", terminal.Quote(c.NFS), err))
	}
	if ip := net.ParseIP(host); host == "" || ip != nil && ip.IsUnspecified() {
		return exit.With(exit.Usage, fmt.Errorf("--nfs %s: the replicas listen on HOST too and must reach each other there: give a specific address, such as 127.0.0.1", terminal.Quote(c.NFS)))
	}
	if _, err := c.networks(); err != nil {
		return exit.With(exit.Usage, err)
	}
	if c.Durability != "" {
		if _, err := store.ParseDurability(c.Durability); err != nil {
			return exit.With(exit.Usage, fmt.Errorf("--durability: %w", err))
		}
	}
	if c.Dir, err = filepath.Abs(c.Dir); err != nil { // child processes and printed commands use it
		return fmt.Errorf("finding %s: %w", terminal.Quote(c.Dir), err)
	}
	local, err := c.open(p)
	if err != nil {
		return err
	}
	defer local.Close()
	// The others are in cluster.toml or in the export policy, or only for a new cluster.
	err = clusterdir.RecordUp(c.Dir, givenFlags(line, "dir", "replicas", "durability", "max-bytes", "max-files", "take-over", "nfs-clients", "squash"), local.Copy)
	if err != nil && local.Copy != clusterdir.RecordedCopy(c.Dir) { // the processes learn from the record whether they serve a copy
		return err
	}
	if err != nil {
		p.log.Warn("advice to start this cluster will lack its flags", "err", err)
	}
	return c.serve(p, local)
}

func (c upCmd) open(p *process) (*supervisor.Cluster, error) {
	return supervisor.Open(p.ctx, supervisor.Options{
		Dir: c.Dir, NFS: c.NFS, Status: c.Status, Replicas: c.Replicas, Durability: config.Durability(c.Durability),
		MaxBytes: uint64(c.MaxBytes), MaxFiles: c.MaxFiles, TakeOver: c.TakeOver, Frontend: c.frontend(), Log: p.log, LogLevel: p.level, Stderr: p.stderr,
		Created: func() {
			c.announceNew(p)
			fmt.Fprintln(p.stdout, firstScheduleText)
		},
		Found: func(cluster *config.Cluster) { c.explainSize(p, cluster) },
	})
}

func (c upCmd) serve(p *process, local *supervisor.Cluster) error {
	err := local.Start(p.ctx)
	if errors.Is(err, supervisor.ErrNoGateway) {
		fmt.Fprintf(p.stdout, "The replicas run, but nobody can mount the files: no gateway in %s is left. Add one, then stop this and start it again:\n  %s gateway add gateway --config %s\n",
			terminal.Quote(c.configPath()), terminal.OwnName(), terminal.Quote(c.configPath()))
		return local.Watch(p.ctx)
	}
	if err != nil {
		return err
	}
	if err := c.admit(p, local); err != nil {
		return err
	}
	c.Status = local.Status
	c.printMap(p, local)
	if err := local.Watch(p.ctx); err != nil {
		return err
	}
	fmt.Fprintf(p.stdout, "\nstopped. %s\n", c.comeBack(local.Current()))
	return nil
}

func (c upCmd) configPath() string { return filepath.Join(c.Dir, "cluster.toml") }

func (c upCmd) printMap(p *process, local *supervisor.Cluster) {
	cluster, nfsAddr := local.Config, local.NFS
	fmt.Fprintf(p.stdout, "%s, durability %s, data in %s\n", groupText(cluster.N(), cluster.F()), cluster.Durability, terminal.Quote(c.Dir))
	if local.Copy.Name != "" {
		fmt.Fprintf(p.stdout, "  This is a copy of %s, so it serves none of that one's mounts. To replace the original, add --take-over.\n",
			cmp.Or(local.Copy.Of, "a cluster that had another port"))
	}
	if local.Here() < cluster.N() {
		fmt.Fprintf(p.stdout, "  This runs the gateway and %d of the replicas; the others keep their data where they run.\n", local.Here())
	}
	if warning := sizing.WarningHere(cluster.Limits.MaxBytes, max(1, local.Here()), cluster.Durability); warning != "" && local.Here() > 0 {
		fmt.Fprintf(p.stdout, "  WARNING: %s\n", warning)
	}
	fmt.Fprintf(p.stdout, "  mount (as root):  %s\n", c.mountCommand(nfsAddr, local.ServesStandard))
	uid, _ := supervisor.User()
	switch {
	case !local.ServesRoot:
		fmt.Fprintf(p.stdout, "  / is not exported: in its place, name a directory that this lists: %s export-policy show --config %s\n", terminal.OwnName(), terminal.Quote(c.configPath()))
	case uid == 0:
		fmt.Fprint(p.stdout, rootOwned)
	}
	c.printAdmission(p, nfsAddr)
	fmt.Fprintf(p.stdout, "  status page:      http://%s/\n", c.Status)
	fmt.Fprintf(p.stdout, "  live diagram:     http://%s/diagram\n", c.Status)
	fmt.Fprintf(p.stdout, "  status:           %s status --config %s\n", terminal.OwnName(), terminal.Quote(c.configPath()))
	for _, r := range cluster.Replicas {
		fmt.Fprintf(p.stdout, "  replica %d:        peers %s, NFS %s, status page http://%s/\n", r.ID, r.Peer, r.NFS, r.Status)
	}
	fmt.Fprintf(p.stdout, "  Ctrl-C stops it; unmount first, or programs that use the mount hang. %s\n", c.comeBack(cluster))
	fmt.Fprintln(p.stdout, "ready")
}

// comeBack tells what happens to the files when the cluster stops.
func (c upCmd) comeBack(cluster *config.Cluster) string {
	where := "in " + terminal.Quote(c.Dir)
	switch changed := cluster.Epoch.Number > 0; {
	case cluster.Durability == config.Memory && changed:
		return "The files are lost then, unless enough replicas run elsewhere (durability memory)."
	case cluster.Durability == config.Memory:
		return "The files are lost then (durability memory)."
	case changed:
		where = "with the replicas"
	}
	return fmt.Sprintf("The files stay %s; to use them again: %s up --dir %s --nfs %s", where, terminal.OwnName(), terminal.Quote(c.Dir), terminal.Quote(c.NFS))
}

// announceNew says that the files are new, for users who expect to see those of another directory.
func (c upCmd) announceNew(p *process) {
	fmt.Fprintf(p.stdout, "There was no cluster in %s: a new, empty one has been made there.\n", terminal.Quote(c.Dir))
	beside, _ := filepath.Glob(filepath.Join(filepath.Dir(c.Dir), "*", "cluster.toml")) // none if the path itself is no pattern, such as [a
	usual, _ := filepath.Glob("bfsd-data/cluster.toml")
	if _, err := os.Stat("cluster.toml"); err == nil { // the user is in the directory of a cluster
		usual = append(usual, "cluster.toml")
	}
	told := []string{c.Dir}
	for _, path := range append(usual, beside...) {
		dir, err := filepath.Abs(filepath.Dir(path))
		if err == nil && clusterdir.OfUp(dir) && !slices.Contains(told, dir) {
			fmt.Fprintf(p.stdout, "  Another one is in %s: %s up --dir %s\n", terminal.Quote(dir), terminal.OwnName(), terminal.Quote(dir))
			told = append(told, dir)
		}
	}
}

// explainSize says that flags do not change the size of an existing file system, which belongs to the replicated state.
func (c upCmd) explainSize(p *process, cluster *config.Cluster) {
	var flags string
	if size := uint64(c.MaxBytes); size != 0 && size != cluster.Limits.MaxBytes {
		flags += fmt.Sprintf(" --max-bytes %d", size)
	}
	if c.MaxFiles != defaultFiles && c.MaxFiles != 0 && c.MaxFiles != cluster.Limits.MaxInodes {
		flags += fmt.Sprintf(" --max-files %d", c.MaxFiles)
	}
	if flags != "" {
		fmt.Fprintf(p.stderr, "bfsd up: the file system in %s exists and keeps its size. To change that, once it is ready: %s resize --config %s%s\n",
			terminal.Quote(c.Dir), terminal.OwnName(), terminal.Quote(c.configPath()), flags)
	}
}

// rootOwned is printed where the root directory stays with root.
const rootOwned = "  for other users:  chown USER /mnt, once mounted: a new root directory belongs to root\n"
