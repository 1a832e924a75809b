package membership

import (
	"context"
	"path/filepath"
	"slices"
	"time"

	"bfsd/internal/clusterdir"
	"bfsd/internal/doctor"
	"bfsd/replica/auth"
	"bfsd/replica/observe"
)

// Listing is what bfsd member list --json prints.
type Listing struct {
	Epoch      uint64        `json:"epoch"`
	Tolerates  int           `json:"tolerates"` // faulty replicas
	Replicas   []Member      `json:"replicas"`
	Plan       *observe.Plan `json:"plan,omitempty"`       // for the next epoch, as f+1 replicas report it
	Unfinished string        `json:"unfinished,omitempty"` // the command of a change that was begun here
}

// Member is a replica of the current epoch.
type Member struct {
	ID      uint32         `json:"id"`
	Peer    string         `json:"peer"`
	NFS     string         `json:"nfs,omitempty"`
	Status  string         `json:"status,omitempty"`
	Key     auth.PublicKey `json:"key"`
	Up      bool           `json:"up"`
	Problem string         `json:"problem,omitempty"` // why it does not count as working
}

// List describes the replicas of the cluster whose file is at path. It needs no key, so it works
// while a change holds the operator's.
func List(ctx context.Context, path string, timeout time.Duration) (*Listing, error) {
	keeper, err := clusterdir.Follow(ctx, path)
	if err != nil {
		return nil, err
	}
	now := keeper.Chain().Cluster()
	answers := doctor.Ask(ctx, now, timeout).Replicas
	l := &Listing{Epoch: now.Epoch.Number, Tolerates: now.F(), Plan: reportedPlan(answers, now.F())}
	for i, r := range now.Replicas {
		a := &answers[i]
		l.Replicas = append(l.Replicas, Member{ID: a.ID, Peer: r.Peer, NFS: r.NFS, Status: r.Status, Key: r.Key, Up: a.Up, Problem: unfit(a, now)})
	}
	unfinished, err := loadRecord(filepath.Dir(path), now.ID)
	if unfinished != nil {
		l.Unfinished = unfinished.Command
	}
	return l, err
}

func reportedPlan(answers []doctor.Replica, f int) *observe.Plan {
	var plans []*observe.Plan
	for i := range answers {
		if e := answers[i].Epoch; e != nil && e.Plan != nil {
			plans = append(plans, e.Plan)
		}
	}
	for _, plan := range plans {
		differs := func(other *observe.Plan) bool {
			return !slices.EqualFunc(plan.Replicas, other.Replicas, func(a, b observe.Planned) bool { return a.Peer == b.Peer && a.New == b.New })
		}
		if len(slices.DeleteFunc(slices.Clone(plans), differs)) > f {
			return plan
		}
	}
	return nil
}
