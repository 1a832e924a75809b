package doctor

import (
	"maps"
	"os"
	"path/filepath"
	"slices"

	"bfsd/internal/clusterdir"
	"bfsd/internal/fsop"
	"bfsd/replica/config"
	"bfsd/replica/observe"
)

// outdatedFile compares the clients in the examined cluster.toml with those that f+1 replicas report.
func (x *examination) outdatedFile(all Report) {
	former := all.vouchedClients(x.file, formerOperators)
	if len(former) > 0 {
		x.find(Wrong, "configuration", "Install it nowhere. Replace it with the file of the present operator: after a rescue, that is in the rescue's directory.",
			"%s is outdated: its operator %s has lost its access", x.Config, listed(former))
		return
	}
	// Other machines have no use for the entries of later clients, and give their file to nobody.
	if !x.besideOperator() {
		return
	}
	lacking := all.vouchedClients(x.file, lackingClients)
	if len(lacking) > 0 {
		x.find(Warning, "configuration", "Unless you mean that, it is outdated: copy their [[client]] entries from a replica's cluster.toml.",
			"%s lacks the clients %s, which lose their access for good once %d replicas have it", x.Config, listed(lacking), x.cluster.Quorum())
	}
}

// vouchedClients returns the clients that pick finds in the statuses of more replicas than may lie.
func (s Report) vouchedClients(file *config.Cluster, pick func(*config.Cluster, *observe.ClientStatus) []uint32) []uint32 {
	votes := map[uint32]int{}
	for _, r := range s.Replicas {
		if r.Clients == nil {
			continue
		}
		picked := pick(file, r.Clients)
		slices.Sort(picked)
		for _, id := range slices.Compact(picked) {
			votes[id]++
		}
	}
	maps.DeleteFunc(votes, func(_ uint32, n int) bool { return n <= (len(s.Replicas)-1)/3 })
	return slices.Sorted(maps.Keys(votes))
}

// formerOperators lists those of a file that is older than a rescue.
func formerOperators(file *config.Cluster, now *observe.ClientStatus) (ids []uint32) {
	isOperator := func(id uint32) bool { return slices.Contains(now.Operators, id) }
	if !slices.ContainsFunc(lackingClients(file, now), isOperator) {
		return nil
	}
	settings := fsop.Settings{Highest: fsop.FrontEnd(now.Highest)}
	for _, id := range now.Removed {
		settings.Removed = append(settings.Removed, fsop.FrontEnd(id))
	}
	for _, c := range file.Clients {
		if c.Operator && !isOperator(uint32(c.ID)) && fsop.Spent(&settings, fsop.FrontEnd(c.ID)) {
			ids = append(ids, uint32(c.ID))
		}
	}
	return ids
}

func lackingClients(file *config.Cluster, now *observe.ClientStatus) []uint32 {
	return slices.DeleteFunc(slices.Clone(now.Configured), func(id uint32) bool {
		return slices.ContainsFunc(file.Clients, func(c config.Client) bool { return uint32(c.ID) == id })
	})
}

// besideOperator reports whether the examined file lies beside the directory of an operator.
func (x *examination) besideOperator() bool {
	return slices.ContainsFunc(x.file.Clients, func(c config.Client) bool {
		_, err := os.Stat(clusterdir.Client(filepath.Dir(x.Config), &c))
		return c.Operator && err == nil
	})
}
