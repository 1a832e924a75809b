package statuspage

import (
	"context"
	"time"

	"bfsd/replica/config"
)

// Diagnose examines the cluster as bfsd doctor does. It waits no longer than timeout for a replica.
type Diagnose func(ctx context.Context, cluster *config.Cluster, timeout time.Duration) Diagnosis

// Diagnosis is the result of Diagnose.
type Diagnosis struct {
	Findings []Finding `json:"findings"` // faults only, the worst first
	Gateways []Gateway `json:"gateways"`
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

	// The page adds these from the replicas' reports; nil: unknown.
	Cached  *float64 `json:"cached"`  // the share of hits among its hits and misses, from 0 to 1
	Recalls *uint64  `json:"recalls"` // see observe.CacheUse
}
