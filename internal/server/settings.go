package server

import (
	"context"
	"log/slog"
	"time"

	"bfsd/fsstate"
	"bfsd/internal/fsservice"
	"bfsd/replica"
	"bfsd/replica/config"
)

// settingsRetry is the interval between attempts to vote.
const settingsRetry = 200 * time.Millisecond

// invoker has the group execute operations, as *client.Client does.
type invoker interface {
	Invoke(ctx context.Context, op []byte, readOnly bool) ([]byte, error)
}

// ordered sends every operation through the order, including read-only ones.
type ordered struct{ invoker }

func (o ordered) Invoke(ctx context.Context, op []byte, _ bool) ([]byte, error) {
	return o.invoker.Invoke(ctx, op, false)
}

// takeNewRules has the group execute something whenever newer rules await that. An idle group would
// keep the old ones.
func takeNewRules(ctx context.Context, service *fsservice.Service, front invoker) {
	tick := time.NewTicker(settingsRetry)
	defer tick.Stop()
	for receive(ctx, tick.C) {
		if service.RulesAwaitBatch() {
			_, _ = execute[*fsstate.GetKeysResult](ctx, ordered{front}, &fsstate.GetKeys{})
		}
	}
}

// voteForSettings votes for the contents of this replica's cluster.toml until the replicated state
// has recorded the vote. The state takes over what a quorum of replicas voted for. A replica votes
// at each start, even if its file is in force: its last vote may have been for another file, and
// the state keeps it until the replica votes again.
func voteForSettings(ctx context.Context, cluster *config.Cluster, service *fsservice.Service, front invoker, log *slog.Logger) {
	tick := time.NewTicker(settingsRetry)
	defer tick.Stop()
	for voted := false; !voted && receive(ctx, tick.C); {
		if !service.KnowsSettings() {
			continue
		}
		r, err := execute[*fsstate.VoteSettingsResult](ctx, front, &fsstate.VoteSettings{Configuration: fsservice.Configuration(cluster)})
		switch {
		case err != nil:
			continue // no answer: try again
		case r.Status != fsstate.OK:
			log.Error("the replicas refuse the clients in this cluster.toml: two may have the same name", "status", r.Status)
		case !r.Taken:
			log.Info("this cluster.toml takes effect when a quorum of replicas has the same", "quorum", cluster.Quorum())
		}
		voted = true
	}
}

// leaveOldRules runs outliveOldRules for a replica.
func leaveOldRules(ctx context.Context, front invoker, node *replica.Node, log *slog.Logger) {
	err := outliveOldRules(ctx, front, func(ctx context.Context) (committed, stable uint64, err error) {
		s, err := node.Status(ctx)
		return s.Committed, s.Stable, err
	})
	if err != nil && ctx.Err() == nil {
		log.Warn("no checkpoint covers the orders from before the upgrade yet: do not change cluster.toml before the next one", "err", err)
	}
}

// outliveOldRules brings the group to its next checkpoint if operators gave orders before the state
// had settings. Such orders in a log are judged by the current cluster.toml when the log is
// replayed; orders before a checkpoint are never replayed.
func outliveOldRules(ctx context.Context, front invoker, position func(context.Context) (committed, stable uint64, err error)) error {
	keys, err := execute[*fsstate.GetKeysResult](ctx, front, &fsstate.GetKeys{})
	if err != nil {
		return err
	}
	policy, err := execute[*fsstate.GetPolicyResult](ctx, front, &fsstate.GetPolicy{})
	if err != nil || keys.Version == 0 && policy.Policy.Version == 0 {
		return err
	}
	from, stable, err := position(ctx)
	for err == nil && stable < from {
		if _, err = execute[*fsstate.GetKeysResult](ctx, ordered{front}, &fsstate.GetKeys{}); err == nil {
			_, stable, err = position(ctx)
		}
	}
	return err
}

// execute has the group execute an operation of the server itself. R must be the result type of
// args.
func execute[R fsstate.Result](ctx context.Context, front invoker, args fsstate.Args) (r R, err error) {
	result, err := front.Invoke(ctx, fsstate.EncodeOp(&fsstate.Op{Args: args}), args.Kind().ReadOnly())
	if err != nil {
		return r, err
	}
	decoded, err := fsstate.DecodeResult(args.Kind(), result)
	if err != nil {
		return r, err
	}
	return decoded.(R), nil
}
