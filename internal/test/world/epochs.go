package world

import (
	"fmt"
	"path/filepath"
	"slices"

	"bfsd/internal/client/fsclient"
	"bfsd/internal/cluster/clusterdir"
	"bfsd/replica/auth"
	"bfsd/replica/client"
	"bfsd/replica/epoch"
	"bfsd/replica/wire"
)

// The first operator changes the replicas step by step, without the checks of bfsd member. The
// servers do the rest. All members keep their cluster.toml.

// Newcomer returns a new machine with a join key. Launch or Change starts it.
func (w *World) Newcomer(id wire.ReplicaID) *Replica {
	w.T.Helper()
	ip := host(20 + len(w.members))
	r := w.addReplica(id, ip, filepath.Join(w.Dir, ip))
	r.Name += " at " + ip
	key, err := clusterdir.WriteJoinKey(filepath.Join(r.Dir, "key"), w.Cluster.ID, nil)
	w.Must(err)
	r.Planned = epoch.Replica{Peer: fmt.Sprint(ip, ":", peerPort), NFS: r.NFS, Status: r.StatusPage, Key: key, New: true}
	return r
}

// Operator returns the client of the first operator.
func (w *World) Operator() *client.Client { return w.Client(w.Options.Operators[0]) }

func (w *World) signer() *auth.Keyring { return w.Keyring(w.Identity(w.Options.Operators[0])) }

// Ledger reads the plan and its offers.
func (w *World) Ledger() *epoch.Ledger {
	w.T.Helper()
	l, err := fsclient.ReadLedger(w.Context(), w.Operator())
	w.Must(err)
	return l
}

// Propose stores the plan that edit makes of the present replicas.
func (w *World) Propose(edit func(*epoch.Change)) {
	w.T.Helper()
	by, signer := epoch.Operators(w.Cluster.Clients)[0], w.signer()
	w.Await(func() error { // a new cluster first votes on its settings
		l := w.Ledger()
		plan := l.Draft(w.Operator().Cluster(), by, w.Cluster.Clients)
		edit(plan)
		return fsclient.ApplyEpochs(w.Context(), w.Operator(), &epoch.Command{Propose: l.Propose(plan, by, signer)})
	})
}

// Plan proposes the next replicas, and waits for the offers of those that run.
func (w *World) Plan(next ...*Replica) {
	w.T.Helper()
	w.Propose(func(plan *epoch.Change) {
		plan.Replicas = append(plan.Replicas, make([]epoch.Replica, len(next))...)[:len(next)]
		for i, r := range next {
			if !slices.Contains(w.Replicas, r) {
				plan.Replicas[i] = r.Planned
			}
		}
	})
	w.AwaitOffers(next...)
}

// AwaitOffers waits for the offers of those replicas that run.
func (w *World) AwaitOffers(of ...*Replica) {
	w.T.Helper()
	w.Await(func() error {
		offers := w.Ledger().Offers
		for _, r := range of {
			if r.Running() && offers[r.ID] == nil {
				return fmt.Errorf("%s makes no offer", r.Name)
			}
		}
		return nil
	})
}

// SubmitChange carries out the plan, and waits until those of its replicas that run are in its epoch.
func (w *World) SubmitChange(next ...*Replica) {
	w.T.Helper()
	var change *epoch.Change
	w.Await(func() (err error) { // a late offer makes the change out of date
		if change, err = w.Ledger().Next(); err != nil {
			return err
		}
		return fsclient.ApplyEpochs(w.Context(), w.Operator(), &epoch.Command{Change: change.Sign(w.signer())})
	})
	w.Replicas = slices.Clone(next)
	w.Await(func() error {
		for _, r := range next {
			if n := r.Node(); r.Running() && (n == nil || n.Cluster().Epoch.Number != change.Epoch) {
				return fmt.Errorf("%s does not enter epoch %d", r.Name, change.Epoch)
			}
		}
		return nil
	})
}

// Change starts the newcomers among the next replicas, and takes the cluster there.
func (w *World) Change(next ...*Replica) {
	w.T.Helper()
	for _, r := range next {
		if !slices.Contains(w.Replicas, r) && !r.Running() {
			r.Launch()
		}
	}
	w.Plan(next...)
	w.SubmitChange(next...)
}
