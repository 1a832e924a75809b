package doctor

import (
	"os"
	"path/filepath"
	"slices"
	"time"

	"bfsd/fsstate/fsop"
	"bfsd/internal/base/terminal"
	"bfsd/internal/cluster/clusterdir"
	"bfsd/replica/config"
	"bfsd/replica/observe"
)

// outdatedFile compares the clients in the examined cluster.toml with those that f+1 replicas report.
func (x *examination) outdatedFile(all Report) {
	// Other machines have no use for the entries of later clients, and give their file to nobody.
	forReplicas := x.ID != nil || x.besideOperator()
	if all.IgnoresFiles() {
		x.ignoredFile(all, forReplicas)
		return
	}
	former := all.vouchedClients(x.file, formerOperator)
	dropped := all.vouchedClients(x.file, droppedOperators)
	if len(former) > 0 && (forReplicas || len(dropped) > 0) {
		x.findCoded(outdatedConfig, Wrong, "configuration", "Install it nowhere. Replace it with the file of the present operator: after a rescue, that is in the rescue's directory. "+
			"A new operator needs a higher id than any client has had.",
			"%s is outdated: its operator %s has lost its access", terminal.Quote(x.Config), listed(former))
		return
	}
	const advice = copyEntries + " To revoke one, use bfsd gateway remove."
	if forReplicas && len(dropped) > 0 && !isRescue(x.file, all.vouchedClients(x.file, newOperators)) {
		x.findCoded(dropsOperators, Warning, "configuration", advice, "%s would drop the operators %s for good", terminal.Quote(x.Config), listed(dropped))
	}
	if !x.besideOperator() {
		return
	}
	lacking := all.vouchedClients(x.file, lackingClients)
	if len(lacking) > 0 {
		x.find(Warning, "configuration", advice,
			"%s lacks the clients %s, which lose their access once %d replicas have it", terminal.Quote(x.Config), listed(lacking), x.cluster.Quorum())
	}
}

const copyEntries = "It is outdated: copy their [[client]] entries from the newest cluster.toml."

// ignoredFile is outdatedFile for a cluster whose members no file changes.
func (x *examination) ignoredFile(all Report, forReplicas bool) {
	if all.IsPendingRescue(x.file) {
		return
	}
	if all.Supersedes(x.file) {
		x.findCoded(outdatedConfig, Wrong, "configuration", "Replace it with the file of the present operator: after a rescue, that is in the rescue's directory. "+
			"If no operator's key is left, or this rescue has expired, run bfsd rescue begin.",
			"%s is outdated: it has none of the present operators", terminal.Quote(x.Config))
		return
	}
	strangers := all.Strangers(x.file)
	if forReplicas && len(strangers) > 0 {
		x.find(Warning, "configuration", "No file adds a client. Delete their entries, and use bfsd gateway add, bfsd operator add or bfsd backup add-key.",
			"%s lists the clients %s, which have no access", terminal.Quote(x.Config), listed(strangers))
	}
	_, lacking := all.CompareClients(x.file)
	if x.besideOperator() && len(lacking) > 0 {
		x.find(Warning, "configuration", copyEntries+" No file revokes a client: use bfsd gateway remove.",
			"%s lacks the clients %s, which keep their access", terminal.Quote(x.Config), listed(lacking))
	}
}

// IsPendingRescue reports whether a file is that of a rescue which may yet take effect.
func (s Report) IsPendingRescue(file *config.Cluster) bool {
	strangers := s.Strangers(file)
	return len(operatorsOf(file)) == 1 && slices.ContainsFunc(file.Clients, func(c config.Client) bool {
		m := fsop.Member{ID: fsop.FrontEnd(c.ID), Name: c.Name, Operator: c.Operator}
		return slices.Contains(strangers, uint32(c.ID)) && fsop.IsFreshHeir(&m, fsop.Time(time.Now().UnixNano()))
	})
}

// IgnoresFiles reports whether only signed commands and rescues change the cluster's members.
func (s Report) IgnoresFiles() bool {
	hasOperator := func(r *Replica) bool { return r.Clients != nil && len(r.Clients.Operators) > 0 }
	return fsop.FeatureLevel(s.Level()) >= fsop.LevelSignedMembers && s.Vouch(hasOperator)
}

// Supersedes reports whether the replicas refuse a whole file, as one from before a rescue.
func (s Report) Supersedes(file *config.Cluster) bool {
	if !s.IgnoresFiles() {
		return len(s.vouchedClients(file, formerOperator)) > 0
	}
	var entries []fsop.Member
	for _, c := range file.Clients {
		entries = append(entries, fsop.Member{ID: fsop.FrontEnd(c.ID), Operator: c.Operator, Key: c.Key.Bytes()})
	}
	return s.Vouch(func(r *Replica) bool {
		if r.Clients == nil {
			return false
		}
		settings := fsop.Settings{Members: asMembers(slices.Concat(r.Clients.Operators, r.Clients.Appointed), true)}
		return settings.Supersedes(entries, fsop.Revoked(r.Clients.Revoked))
	})
}

// Strangers returns the clients of a file that the replicas neither accept nor have revoked for good.
func (s Report) Strangers(file *config.Cluster) []uint32 {
	return s.vouchedClients(file, func(file *config.Cluster, now *observe.ClientStatus) (strangers []uint32) {
		complete := max(len(now.Configured), len(now.Added), len(now.Removed)) < observe.GatewaysMax
		known := slices.Concat(now.Configured, now.Added, now.Removed)
		for _, c := range file.Clients {
			id := uint32(c.ID)
			if id > now.Highest || (complete && !slices.Contains(known, id)) {
				strangers = append(strangers, id)
			}
		}
		return strangers
	})
}

// CompareClients returns a file's operator that has lost its access, and the clients in force that
// the file lacks.
func (s Report) CompareClients(file *config.Cluster) (former, lacking []uint32) {
	inForce := func(file *config.Cluster, now *observe.ClientStatus) []uint32 {
		return lackingClients(file, &observe.ClientStatus{Configured: slices.Concat(now.Configured, now.Added)})
	}
	return s.vouchedClients(file, formerOperator), s.vouchedClients(file, inForce)
}

// vouchedClients returns the clients that pick finds in the statuses of more replicas than may lie.
func (s Report) vouchedClients(file *config.Cluster, pick func(*config.Cluster, *observe.ClientStatus) []uint32) []uint32 {
	return listedByMore(s, (len(s.Replicas)-1)/3, func(r *Replica) []uint32 {
		if r.Clients == nil {
			return nil
		}
		return pick(file, r.Clients)
	})
}

// formerOperator lists the operator, if any, for whose number or key the replicas refuse a file.
func formerOperator(file *config.Cluster, now *observe.ClientStatus) []uint32 {
	for _, c := range file.Clients {
		if c.Operator && fsop.Revoked(now.Revoked).Bars(fsop.FrontEnd(c.ID), c.Key.Bytes()) {
			return []uint32{uint32(c.ID)}
		}
	}
	settings := fsop.Settings{Highest: fsop.FrontEnd(now.Highest)}
	settings.Members = asMembers(slices.Concat(now.Operators, now.Configured, now.Added), false)
	settings.Taken.Members = asMembers(now.Appointed, true)
	for _, id := range now.Removed {
		settings.Removed = append(settings.Removed, fsop.FrontEnd(id))
	}
	former := fsop.FormerOperator(&settings, asMembers(operatorsOf(file), true))
	if former == nil {
		return nil
	}
	return []uint32{uint32(former.ID)}
}

func asMembers(ids []uint32, operator bool) (members []fsop.Member) {
	for _, id := range slices.Sorted(slices.Values(ids)) {
		members = append(members, fsop.Member{ID: fsop.FrontEnd(id), Operator: operator})
	}
	return members
}

// droppedOperators lists the operators in force that a file would end. Those that commands have
// added stay while the file has the same operators as the replicas' files.
func droppedOperators(file *config.Cluster, now *observe.ClientStatus) []uint32 {
	inFile := operatorsOf(file)
	if len(except(now.Appointed, inFile)) == 0 && len(newOperators(file, now)) == 0 {
		return nil
	}
	return except(now.Operators, inFile)
}

func newOperators(file *config.Cluster, now *observe.ClientStatus) []uint32 {
	return except(operatorsOf(file), slices.Concat(now.Operators, now.Appointed))
}

// isRescue reports whether a file has a single operator, which is new and has a rescue's number.
func isRescue(file *config.Cluster, fresh []uint32) bool {
	return len(operatorsOf(file)) == 1 && len(fresh) == 1 && fsop.FrontEnd(fresh[0]) >= fsop.FirstRescuer
}

func operatorsOf(file *config.Cluster) (ids []uint32) {
	for _, c := range file.Clients {
		if c.Operator {
			ids = append(ids, uint32(c.ID))
		}
	}
	return ids
}

func except(ids, others []uint32) []uint32 {
	return slices.DeleteFunc(slices.Clone(ids), func(id uint32) bool { return slices.Contains(others, id) })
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
