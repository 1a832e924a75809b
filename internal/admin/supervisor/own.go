package supervisor

import (
	"fmt"
	"path/filepath"
	"slices"
	"strconv"

	"bfsd/internal/base/terminal"
	"bfsd/internal/cluster/clusterdir"
	"bfsd/replica/auth"
	"bfsd/replica/config"
	"bfsd/replica/wire"
)

// standing returns what the keys in a directory make of its replica.
func (c *Cluster) standing(home clusterdir.Home) (*clusterdir.ReplicaKeys, clusterdir.Standing, error) {
	keys, err := clusterdir.ReadReplicaKeys(c.file, home.ID, home.Dir, filepath.Join(home.Dir, "key"), "")
	if err != nil {
		return nil, clusterdir.Standing{}, err
	}
	standing, err := keys.Standing(c.file, c.epochs.Chain())
	return keys, standing, err
}

// findOwn returns the replicas that run on this machine: all of them, until bfsd member changes
// that. It erases the keys of those that were retired while they did not run.
func (c *Cluster) findOwn() (own []clusterdir.Home) {
	chain := c.epochs.Chain()
	if chain.Epoch() == 0 {
		for _, r := range c.file.Replicas {
			own = append(own, clusterdir.Home{ID: r.ID, Dir: clusterdir.Replica(c.Dir, r.ID)})
		}
		return own
	}
	for _, home := range clusterdir.Homes(c.Dir) {
		keys, standing, err := c.standing(home)
		switch {
		case standing.Role == clusterdir.Member:
			own = append(own, home)
		case standing.Role == clusterdir.Retired && !clusterdir.InUse(home.Dir):
			err = keys.Erase(chain.Epoch(), standing)
		}
		if err != nil {
			fmt.Fprintf(c.Stderr, "bfsd up: no replica runs in %s: %v\n", terminal.Quote(home.Dir), err)
		}
	}
	return own
}

// checkOwn fails if too many replicas lack their key or their data here. The directory is then an
// operator's, or that of services, and its cluster.toml must keep its addresses.
func (c *Cluster) checkOwn(cluster *config.Cluster) error {
	var faults []error
	for _, home := range c.own {
		place := clusterdir.Place{Cluster: c.file, Config: c.configPath(), ID: home.ID, Dir: home.Dir, KeyFile: filepath.Join(home.Dir, "key")}
		keys, err := clusterdir.ReadReplicaKeys(c.file, home.ID, home.Dir, place.KeyFile, "")
		if err == nil {
			place.Key = keys.Given()
			err = place.Check()
		}
		if err != nil {
			faults = append(faults, err)
		}
	}
	if len(faults) <= cluster.F() {
		return nil
	}
	return fmt.Errorf("%d of %d replicas cannot run in %s, so none was started; start them where they ran before, or choose another --dir for a new cluster. The first: %w",
		len(faults), cluster.N(), terminal.Quote(c.Dir), faults[0])
}

// Here returns how many of the replicas Start runs.
func (c *Cluster) Here() int { return len(c.own) }

func (c *Cluster) startReplica(home clusterdir.Home) error {
	args := []string{"replica", "--config=" + c.configPath(), "--id", strconv.Itoa(int(home.ID))}
	if home.Dir != clusterdir.Replica(c.Dir, home.ID) {
		args = append(args, "--dir="+home.Dir)
	}
	return c.start(fmt.Sprintf("replica %d", home.ID), home, args...)
}

// startNewcomers starts those that bfsd member has handed over, once for each join key.
func (c *Cluster) startNewcomers(started map[auth.PublicKey]bool) {
	earlier := slices.Clone(c.running)
	for _, home := range clusterdir.Homes(c.Dir) {
		if !home.Handed {
			continue
		}
		key, err := clusterdir.ReadKey(filepath.Join(home.Dir, "key"), "")
		if err != nil || key.Principal.Role != wire.RoleClient || started[key.Key.Public()] {
			continue
		}
		started[key.Key.Public()] = true
		if err = c.makeWayFor(home, earlier); err == nil {
			err = c.startReplica(home)
		}
		if err != nil {
			fmt.Fprintf(c.Stderr, "bfsd up: the newcomer in %s does not run: %v\n", terminal.Quote(home.Dir), err)
			continue
		}
		fmt.Fprintf(c.Stderr, "bfsd up: a new replica %d runs in %s\n", home.ID, terminal.Quote(home.Dir))
	}
}

// makeWayFor stops the processes that may have a newcomer's ports or directory. Retired replicas
// have done their work once the next change begins, and so has an earlier newcomer for its place.
func (c *Cluster) makeWayFor(newcomer clusterdir.Home, earlier []*clusterProcess) error {
	if err := clusterdir.LearnNearby(c.epochs, c.configPath()); err != nil {
		return err
	}
	if _, _, err := c.standing(newcomer); err != nil {
		return err
	}
	c.running = slices.DeleteFunc(c.running, func(p *clusterProcess) bool {
		if !p.isReplica() || !slices.Contains(earlier, p) {
			return false
		}
		_, standing, _ := c.standing(p.home)
		done := standing.Role == clusterdir.Retired || p.home.Dir == newcomer.Dir || standing.Role == clusterdir.Newcomer && p.home.ID == newcomer.ID
		if done {
			stopProcesses([]*clusterProcess{p})
		}
		return done
	})
	return nil
}
