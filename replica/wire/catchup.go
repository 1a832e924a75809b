package wire

import "fmt"

// Status is STATUS: the sender's progress, so that its peers resend what it lacks (Castro's thesis, §5.2, "message
// retransmission"). Bit i of a bitmap, least significant first, stands for sequence number Stable+1+i.
type Status struct {
	Replica     ReplicaID
	View        View
	Active      bool   // the sender has the NEW-VIEW of View (or View is 0)
	Stable      Seq    // h
	Executed    Seq    // everything up to here executed and committed at the sender
	PrePrepared []byte // has the proposal of View with all bodies
	Prepared    []byte // has a prepared certificate of View
	Committed   []byte // knows the batch to have committed
	ViewChanges uint64 // not active: bit i set when the sender has replica i's VIEW-CHANGE for View
}

// Kind is KindStatus.
func (*Status) Kind() Kind { return KindStatus }

// Sender is the replica the message claims to be from.
func (s *Status) Sender() ReplicaID { return s.Replica }

func (s *Status) check() error {
	if len(s.PrePrepared) > MaxWindow/8 || len(s.Prepared) > MaxWindow/8 || len(s.Committed) > MaxWindow/8 {
		return fmt.Errorf("status bitmaps exceed %d bytes", MaxWindow/8)
	}
	return nil
}

// FetchRequest is FETCH-REQUEST: the sender lacks the contents with these digests (bodies of requests, or batches).
type FetchRequest struct {
	Replica ReplicaID
	Digests []Digest
}

// Kind is KindFetchRequest.
func (*FetchRequest) Kind() Kind { return KindFetchRequest }

// Sender is the replica the message claims to be from.
func (f *FetchRequest) Sender() ReplicaID { return f.Replica }

func (f *FetchRequest) check() error { return checkDigests(f.Digests) }

// RequestBody is REQUEST-BODY, the answer to FETCH-REQUEST: requests with their authenticators, and batches. Content is
// addressed by its digest, so any replica may send it.
type RequestBody struct {
	Replica ReplicaID
	Bodies  []Body
	Batches [][]byte

	requests []*Request
}

// NewRequestBody makes a REQUEST-BODY.
func NewRequestBody(from ReplicaID, reqs []*Request, batches [][]byte) *RequestBody {
	m := &RequestBody{Replica: from, Batches: batches, requests: reqs, Bodies: make([]Body, len(reqs))}
	for i, r := range reqs {
		m.Bodies[i] = r.Body()
	}
	return m
}

// size is an upper bound on the encoding's length.
func (r *RequestBody) size() int {
	n := 32
	for i := range r.Bodies {
		n += 16 + len(r.Bodies[i].Bytes) + 18*len(r.Bodies[i].Auth)
	}
	for _, b := range r.Batches {
		n += 5 + len(b)
	}
	return n
}

// Kind is KindRequestBody.
func (*RequestBody) Kind() Kind { return KindRequestBody }

// Sender is the replica the message claims to be from.
func (r *RequestBody) Sender() ReplicaID { return r.Replica }

// Requests returns the decoded requests.
func (r *RequestBody) Requests() []*Request { return r.requests }

func (r *RequestBody) check() error {
	if len(r.Bodies) > MaxDigests || len(r.Batches) > MaxDigests {
		return fmt.Errorf("%d bodies and %d batches exceed %d", len(r.Bodies), len(r.Batches), MaxDigests)
	}
	return nil
}

// Decided is DECIDED: these batches committed at the sender, in the view of the receiver's STATUS or an earlier one. A
// replica adopts a batch that f+1 replicas report, so that a correct lagging replica always catches up (arXiv
// 2107.11144 shows the attack that this prevents).
type Decided struct {
	Replica ReplicaID
	Batches []SlotVote
}

// Kind is KindDecided.
func (*Decided) Kind() Kind { return KindDecided }

// Sender is the replica the message claims to be from.
func (d *Decided) Sender() ReplicaID { return d.Replica }

func (d *Decided) check() error { return checkVotes(d.Batches) }

// Fetch is FETCH: the sender restores the state with the given root and lacks the tree nodes with these digests
// (TOCS §4.6, state transfer). The replica's driver answers; the protocol core never sees it.
type Fetch struct {
	Replica ReplicaID
	Root    Digest
	Digests []Digest
}

// Kind is KindFetch.
func (*Fetch) Kind() Kind { return KindFetch }

// Sender is the replica the message claims to be from.
func (f *Fetch) Sender() ReplicaID { return f.Replica }

func (f *Fetch) check() error { return checkDigests(f.Digests) }

// MetaData is META-DATA, the answer to a FETCH for a root that the sender no longer holds: its stable checkpoint.
type MetaData struct {
	Replica ReplicaID
	Root    Digest // the root that was asked for
	Stable  CheckpointRef
}

// Kind is KindMetaData.
func (*MetaData) Kind() Kind { return KindMetaData }

// Sender is the replica the message claims to be from.
func (m *MetaData) Sender() ReplicaID { return m.Replica }

func (m *MetaData) check() error { return nil }

// Data is DATA, the answer to FETCH: the encodings of nodes. The receiver hashes each, so any replica may send them.
type Data struct {
	Replica ReplicaID
	Root    Digest
	Nodes   [][]byte
	Size    uint64 // the sender's claim of the bytes under Root; use it only to show progress
}

// Kind is KindData.
func (*Data) Kind() Kind { return KindData }

// Sender is the replica the message claims to be from.
func (d *Data) Sender() ReplicaID { return d.Replica }

func (d *Data) check() error {
	if len(d.Nodes) > MaxDigests {
		return fmt.Errorf("%d nodes exceed %d", len(d.Nodes), MaxDigests)
	}
	for _, n := range d.Nodes {
		if len(n) > MaxNode {
			return fmt.Errorf("node of %d bytes exceeds %d", len(n), MaxNode)
		}
	}
	return nil
}

// ClientFetch is CLIENT-FETCH: a client that may copy the whole state (for a backup) asks for nodes like a replica with
// FETCH. With a zero Root and no digests it asks for the newest stable checkpoint: the answer is the CHECKPOINTs that
// prove it. The replica's driver answers; the protocol core never sees it.
type ClientFetch struct {
	Client  ClientID
	Root    Digest
	Digests []Digest
}

// Kind is KindClientFetch.
func (*ClientFetch) Kind() Kind { return KindClientFetch }

// Origin is the client the message claims to be from.
func (f *ClientFetch) Origin() ClientID { return f.Client }

func (f *ClientFetch) check() error { return checkDigests(f.Digests) }

func checkDigests(d []Digest) error { return atMost(MaxDigests, len(d), "digests") }
