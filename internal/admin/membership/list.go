package membership

import (
	"context"
	"path/filepath"
	"time"

	"bfsd/internal/admin/doctor"
	"bfsd/replica/auth"
)

// Listing is what bfsd member list --json prints.
type Listing struct {
	Epoch      uint64         `json:"epoch"`
	Tolerates  int            `json:"tolerates"` // faulty replicas
	Replicas   []Member       `json:"replicas"`
	Change     *doctor.Change `json:"change,omitempty"`     // in progress
	Unfinished string         `json:"unfinished,omitempty"` // the command of a change that was begun here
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
	observer, err := doctor.Observe(path)
	if err != nil {
		return nil, err
	}
	now, report := observer.Survey(ctx, timeout)
	l := &Listing{Epoch: now.Epoch.Number, Tolerates: now.F(), Change: report.Change}
	for i, r := range now.Replicas {
		a := &report.Replicas[i]
		l.Replicas = append(l.Replicas, Member{ID: a.ID, Peer: r.Peer, NFS: r.NFS, Status: r.Status, Key: r.Key, Up: a.Up, Problem: unfit(report.Replicas, i, now)})
	}
	unfinished, err := loadRecord(filepath.Dir(path), now.ID)
	if unfinished != nil {
		l.Unfinished = unfinished.Command
	}
	return l, err
}
