package wire

// Retry is RETRY: a client still waits for a large request, and wants the result from the receiver.
// It stands for a retransmission, whose bytes would add to the load that has made the request late.
// A replica that lacks the request may send the client a FETCH-REQUEST.
type Retry struct {
	Client ClientID
	Slot   Slot
	Number uint64
	Digest Digest
}

// Kind is KindRetry.
func (*Retry) Kind() Kind { return KindRetry }

// Origin is the client the message claims to be from.
func (r *Retry) Origin() ClientID { return r.Client }

func (*Retry) check() error { return nil }
