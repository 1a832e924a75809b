package statuspage

import (
	"context"
	"slices"
	"time"

	"bfsd/internal/cluster/verdict"
	"bfsd/replica/config"
)

// Diagnose examines the cluster as bfsd doctor does. It waits no longer than timeout for a replica.
type Diagnose func(ctx context.Context, cluster *config.Cluster, timeout time.Duration) Diagnosis

// Diagnosis is the result of Diagnose.
type Diagnosis struct {
	Verdict       verdict.Verdict       `json:"-"` // has an entry for each replica
	Circumstances verdict.Circumstances `json:"-"`

	Findings []Finding `json:"findings"` // faults only, the worst first
	Gateways []Gateway `json:"gateways"`
}

// diagnose calls Diagnose. Without one, no replica has been examined.
func (c Config) diagnose(ctx context.Context, cluster *config.Cluster) Diagnosis {
	if c.Diagnose != nil {
		return c.Diagnose(ctx, cluster, askTimeout)
	}
	unasked := verdict.Replica{State: verdict.Unresolved, Why: "is not examined"}
	return Diagnosis{Verdict: verdict.Verdict{Replicas: slices.Repeat([]verdict.Replica{unasked}, cluster.N()), Spare: -cluster.Quorum()}}
}

// Finding is a fault, and what to do about it.
type Finding struct {
	Severity string `json:"severity"` // wrong, warning
	About    string `json:"about"`
	What     string `json:"what"`
	Advice   string `json:"advice"`
}

// Gateway is a gateway as the replicas see it.
type Gateway struct {
	ID      uint32   `json:"id"`
	Name    string   `json:"name"`
	State   string   `json:"state"` // connected, too few links, not connected, revoked, unknown
	Host    string   `json:"host"`
	NFS     string   `json:"nfs"`
	Clients string   `json:"clients"` // which machines it serves, in words
	Linked  []uint32 `json:"linked"`

	MountsHang bool `json:"mounts_hang"` // it has run, and does not reach a quorum now

	// The page adds these from the replicas' reports; nil: unknown.
	Cached  *float64 `json:"cached"`  // the share of hits among its hits and misses, from 0 to 1
	Recalls *uint64  `json:"recalls"` // see observe.CacheUse
}
