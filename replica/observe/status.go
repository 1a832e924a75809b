package observe

import (
	"fmt"

	"bfsd/internal/base/terminal"
)

// Status is a replica's report about itself. A faulty replica may report anything, so compare the roots of several.
type Status struct {
	ID         uint32 `json:"id"`
	PID        int    `json:"pid"`
	View       uint64 `json:"view"`
	ViewReason string `json:"view_reason,omitempty"` // why it left the view before; "" if it has forgotten
	Primary    uint32 `json:"primary"`
	Executed   uint64 `json:"executed"`    // last batch executed, tentatively or not
	Committed  uint64 `json:"committed"`   // last batch executed and committed
	Stable     uint64 `json:"stable"`      // last stable checkpoint
	StableRoot string `json:"stable_root"` // root of the state at Stable, in hex, signed by 2f+1 replicas; "" before the first
	Root       string `json:"root"`        // root of the state after Executed, in hex; "" during a state transfer
	Fetching   bool   `json:"fetching"`    // during a state transfer
	Durability string `json:"durability"`
	Peers      int    `json:"peers"` // number of linked replicas
	UptimeMs   int64  `json:"uptime_ms"`
	ClockMs    int64  `json:"clock_ms"` // Unix time
	Active     bool   `json:"active"`   // normal operation; false between leaving a view and the start of the next
	Version    string `json:"version"`  // the build
	Rejoin     Rejoin `json:"rejoin"`   // its lag, and how it catches up

	Cluster string `json:"cluster,omitempty"` // the id in its cluster.toml

	// If Stall Hangs, Active is false, and Root and all that comes from
	// the service's state are missing.
	Stall Stall `json:"stall"`

	Epoch *EpochStatus `json:"epoch,omitempty"` // may be nil while the replica starts

	Keys *KeyStatus `json:"keys,omitempty"` // nil while all clients have their configured keys

	Clients *ClientStatus `json:"clients,omitempty"` // nil until the state lists them

	FeatureLevel *LevelStatus `json:"rules,omitempty"` // nil while the replica starts

	Overruled []string `json:"overruled,omitempty"` // settings in its cluster.toml that the replicated state overrides

	Disk *DiskUse `json:"disk,omitempty"` // nil with durability memory

	Files   *FileUse `json:"files,omitempty"`    // nil during a state transfer
	OpenNFS bool     `json:"open_nfs,omitempty"` // its NFS address serves anybody who reaches it

	Machines       []string `json:"machines,omitempty"`        // with certificates, that the export policy admits; at most MachinesMax
	ServesMachines bool     `json:"serves_machines,omitempty"` // some of them may mount its NFS address

	Linked     []uint32    `json:"linked"`     // IDs of linked replicas
	Suspicions []Suspicion `json:"suspicions"` // against other replicas

	OtherBeginning []uint32 `json:"other_beginning,omitempty"` // replicas that have last told it that their stores are of another history

	Gateways []Gateway `json:"gateways"` // linked ones, at most GatewaysMax; nil during a start

	LostGateways  []uint32      `json:"lost_gateways,omitempty"`  // that have served NFS since its start, and have no link now
	AddedGateways []GatewayName `json:"added_gateways,omitempty"` // by commands, so cluster.toml may lack them; the newest first

	Releases []ClientRelease `json:"releases,omitempty"` // of its clients

	Followers []uint32 `json:"followers,omitempty"` // front ends with a read lease
	Muted     bool     `json:"muted,omitempty"`     // it holds back its replies until leases from before its start have ended

	SharedKeys []SharedKey `json:"shared_keys,omitempty"` // clients whose key two processes used in the last minute

	InDoubt    bool     `json:"in_doubt,omitempty"`    // it may have forgotten its votes, and does not vote
	DoubtUntil uint64   `json:"doubt_until,omitempty"` // stable checkpoint that ends the doubt; 0: not known yet
	Damage     []string `json:"damage,omitempty"`      // found in its store at the start
}

// BegunTwiceManual is the page that says what to do about Status.OtherBeginning.
const BegunTwiceManual = "docs/recovery.md#the-cluster-has-begun-twice"

// NoGenesis begins the entry of Status.Damage for a store that was made without the genesis file.
// Stores keep the text, so it must not change.
const NoGenesis = "this cluster began with a backup, and there is no file "

// MachinesMax limits Status.Machines, as GatewaysMax does the gateways.
const MachinesMax = 128

// SharedKey reports two processes with one client's key, of which only one is served.
type SharedKey struct {
	Client  uint32 `json:"client"`
	Served  string `json:"served"` // host:port of the connection
	Refused string `json:"refused"`
}

// DiskUse reports the size of a replica's store and the speed of its disk.
type DiskUse struct {
	Bytes         uint64  `json:"bytes"`           // whole store
	LogBytes      uint64  `json:"log_bytes"`       // of these, the write-ahead log
	FreeBytes     uint64  `json:"free_bytes"`      // available to the replica on the file system; see KnowsFree
	CapacityBytes uint64  `json:"capacity_bytes"`  // of the file system; 0: unknown
	GivenBytes    uint64  `json:"given_bytes"`     // data stored since the start,
	WrittenBytes  uint64  `json:"written_bytes"`   // and bytes written for it
	SyncMs        float64 `json:"sync_ms"`         // recent average time to sync the log
	SyncLongestMs float64 `json:"sync_longest_ms"` // since the start; 0: none has ended yet
}

func (d *DiskUse) String() string {
	text := fmt.Sprintf("%s, of which the log takes %s", terminal.Size(d.Bytes), terminal.Size(d.LogBytes))
	if d.KnowsFree() {
		text += fmt.Sprintf("; %s free", terminal.Size(d.FreeBytes))
	}
	if d.SyncLongestMs > 0 {
		text += fmt.Sprintf("; a sync takes %.1f ms, %.1f ms at most", d.SyncMs, d.SyncLongestMs)
	}
	if d.GivenBytes > 0 {
		text += fmt.Sprintf("; %.2f bytes written for each byte to be kept", float64(d.WrittenBytes)/float64(d.GivenBytes))
	}
	return text
}

// diskLow is the free space from which operators are warned. It does not grow with the store,
// which never needs a second copy of its files.
const diskLow = 1 << 30

// KnowsFree tells a full disk from one whose free space is unknown. d may be nil.
func (d *DiskUse) KnowsFree() bool { return d != nil && (d.CapacityBytes > 0 || d.FreeBytes > 0) }

// Low reports that the disk is full, or nearly so.
func (d *DiskUse) Low() bool { return d.KnowsFree() && d.FreeBytes < diskLow }

// KeyStatus summarises the keys that commands have replaced.
type KeyStatus struct {
	Version  uint64   `json:"version"`  // number of executed commands
	Replaced int      `json:"replaced"` // number of clients with a replaced key
	Outdated []uint32 `json:"outdated"` // of these, the clients whose key in this replica's cluster.toml is obsolete
}

// ClientStatus has the numbers of clients by which an outdated cluster.toml is recognised. Each list
// has its last GatewaysMax entries at most.
type ClientStatus struct {
	Operators  []uint32 `json:"operators"`
	Configured []uint32 `json:"configured"`          // by the replicas' files: a file that lacks one ends its access
	Added      []uint32 `json:"added,omitempty"`     // by commands, and not in those files
	Appointed  []uint32 `json:"appointed,omitempty"` // the operators in those files, also removed ones
	Removed    []uint32 `json:"removed,omitempty"`
	Highest    uint32   `json:"highest"`           // ever given
	Revoked    []byte   `json:"revoked,omitempty"` // digests of operators' latest former keys and roles
}

// LevelStatus reports the service's feature level.
type LevelStatus struct {
	InForce   uint32 `json:"in_force"`
	Supported uint32 `json:"supported"` // by this build; in force once all replicas support it
	// Awaited lists the replicas that hold up a raise: they are not connected, or support nothing newer than the level
	// in force. It is set only if this replica supports newer ones.
	Awaited []uint32 `json:"awaited,omitempty"`
	// Held says that the supported level waits for an operator's decision.
	Held bool `json:"held,omitempty"`
}

// Report is everything that a replica tells a status page: its Status and the events of the last minutes. A faulty
// replica may report anything.
type Report struct {
	Status      Status       `json:"status"`
	Occurrences []Occurrence `json:"occurrences"` // newest last
	Load        []LoadSample `json:"load"`        // one per second, newest last

	// Caches has each front end that has asked for a read lease. Those of
	// 1,024 gateways would not fit into a Status: see GatewaysMax.
	Caches []CacheUse `json:"caches,omitempty"`
}
