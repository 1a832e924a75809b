package dump

import (
	"errors"
	"fmt"
	"path/filepath"

	"bfsd/fsstate"
	"bfsd/internal/clusterdir"
	"bfsd/internal/exports"
	"bfsd/internal/fsservice"
	"bfsd/internal/spill"
	"bfsd/replica"
	"bfsd/replica/config"
	"bfsd/replica/wire"
)

// NewCluster writes a cluster that begins with a state of the old one. The plan must have passed
// its Check. The state is changed, and its pages are used up. closed says that the exports were
// limited to gateways, because the replicas come onto a network.
func NewCluster(plan clusterdir.Plan, limits config.Limits, old *config.Cluster, state *fsstate.FS, pages *spill.Pages) (_ *config.Cluster, closed bool, err error) {
	defer fsservice.CatchLostPage(&err)
	passphrase, err := clusterdir.ReadPassphrase(plan.PassphraseFile)
	if err != nil {
		return nil, false, err
	}
	options := plan.Options(limits)
	options.Exports = nil // the exports in the state apply
	cluster, ids, err := config.Generate(options)
	if err != nil {
		return nil, false, err
	}
	if err := state.Refound(fsservice.NewConfig(cluster.Seed, limits), exports.Renumbered(old, cluster)); err != nil {
		return nil, false, fmt.Errorf("%w; raise --max-bytes or --max-files", err)
	}
	closed = exports.Exposes(old, cluster)
	if closed {
		if err := closeReplicas(cluster, plan.Gateways, state); err != nil {
			return nil, false, err
		}
	}
	s := fsservice.New(state, 0).Snapshot()
	defer s.Release()
	at := replica.GenesisRef(cluster, s.Root())
	cluster.Genesis = &config.Genesis{Sequence: uint64(at.Seq), Root: config.Root(at.Root)}
	frozen := state.Snapshot()
	cluster.Seed = config.Seed(frozen.Seed())
	frozen.Release()
	proof, err := replica.SignGenesis(cluster, ids, at)
	if err != nil {
		return nil, false, err
	}
	if err := clusterdir.Write(plan.Dir, cluster, ids, passphrase, func() error { return writeGenesis(plan.Dir, proof, moving{s, pages}) }); err != nil {
		return nil, false, err
	}
	return cluster, closed, nil
}

// closeReplicas limits the exports of a new cluster's state to its gateways, as bfsd export-policy
// close does.
func closeReplicas(cluster *config.Cluster, gateways []string, state *fsstate.FS) error {
	s := state.Snapshot()
	defer s.Release()
	now := exports.Policy(cluster, &fsstate.Policy{Exports: s.Exports()})
	return state.Reexport(exports.State(cluster, exports.ForGateways(now.Exports, gateways, nil)))
}

// writeGenesis writes the replicas' initial state.
func writeGenesis(dir string, proof wire.Certificate, s replica.Snapshot) (err error) {
	defer fsservice.CatchLostPage(&err)
	f, err := createSecret(filepath.Join(dir, "genesis"))
	if err != nil {
		return fmt.Errorf("writing the replicas' initial state: %w", err)
	}
	if err := errors.Join(replica.WriteGenesis(f, proof, s), f.Sync(), f.Close()); err != nil {
		return fmt.Errorf("writing the replicas' initial state: %w", err)
	}
	return nil
}
