package observe

// Gateway is a gateway that has a link to a replica.
type Gateway struct {
	ID    uint32 `json:"id"`
	Host  string `json:"host"`            // from which it connects
	NFS   string `json:"nfs,omitempty"`   // where it serves; "" if it does not tell
	Local bool   `json:"local,omitempty"` // only its own machine reaches NFS
	Open  bool   `json:"open,omitempty"`  // it is not Local, and the export policy admits every machine through it

	ServesMachines bool `json:"serves_machines,omitempty"` // the export policy admits machines with certificates through it

	KnowsEpochs bool   `json:"knows_epochs,omitempty"` // it follows changes of the replicas
	Refuses     string `json:"refuses,omitempty"`      // why it would not follow the planned change

	Liars   uint64 `json:"liars,omitempty"`   // bit i: it says that replica i has given it wrong replies
	Stalled bool   `json:"stalled,omitempty"` // it says that its calls get no result
}

// GatewayName is a gateway's name in the replicated state.
type GatewayName struct {
	ID   uint32 `json:"id"`
	Name string `json:"name"`
}

// GatewaysMax limits Status.Gateways, because commands refuse a status of more than 64 KiB.
const GatewaysMax = 256

// CacheUse shows how the cache of a front end does. Hits and Misses count since its start, as it
// claims them.
type CacheUse struct {
	Client  uint32 `json:"client"`
	Hits    uint64 `json:"hits"`    // reads that the cache answered without a call to the replicas
	Misses  uint64 `json:"misses"`  // reads of the same kinds that needed one
	Recalls uint64 `json:"recalls"` // its part of the replica's bfsd_recalls_total
}

// ClientRelease lists the clients that ran one release when they last had a link to a replica, since
// its start.
type ClientRelease struct {
	Release  string   `json:"release"`            // as they claim it
	Outdated bool     `json:"outdated,omitempty"` // it is earlier than the replica's
	Clients  []uint32 `json:"clients"`
}
