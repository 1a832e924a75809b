package wire

import "bfsd/internal/base/msgpack"

// The messages of the normal case are encoded and decoded by hand, in the format that go-msgpack gives the others: at a
// dozen messages per request, reflection took a quarter of a replica's time. TestHandWrittenEncoding compares the two.

func appendDigest(b []byte, d *Digest) []byte { return msgpack.AppendBin(b, d[:]) }

// appendLen appends the header of a list, or nil for nil.
func appendLen[T any](b []byte, list []T) []byte {
	if list == nil {
		return append(b, msgpack.Nil)
	}
	return msgpack.AppendArray(b, len(list))
}

func appendBins(b []byte, list [][]byte) []byte {
	b = appendLen(b, list)
	for _, v := range list {
		b = msgpack.AppendBin(b, v)
	}
	return b
}

func appendVotes(b []byte, votes []SlotVote) []byte {
	b = appendLen(b, votes)
	for i := range votes {
		b = msgpack.AppendUint(msgpack.AppendArray(b, 2), uint64(votes[i].Seq))
		b = appendDigest(b, &votes[i].Digest)
	}
	return b
}

func appendMACs(b []byte, macs []MAC) []byte {
	b = appendLen(b, macs)
	for i := range macs {
		b = msgpack.AppendBin(b, macs[i][:])
	}
	return b
}

func (f *requestBody) append(b []byte) []byte {
	b = msgpack.AppendUint(msgpack.AppendArray(b, 7), uint64(f.Client))
	b = msgpack.AppendUint(b, uint64(f.Slot))
	b = msgpack.AppendUint(b, f.Number)
	b = msgpack.AppendUint(b, uint64(f.Flags))
	b = msgpack.AppendUint(b, uint64(f.Replier))
	return msgpack.AppendBin(msgpack.AppendBin(b, f.Labels), f.Op)
}

// append is the wire form of REQUEST and of a request inside another message: [body, authenticator].
func (f *Body) append(b []byte) []byte {
	return appendMACs(msgpack.AppendBin(msgpack.AppendArray(b, 2), f.Bytes), f.Auth)
}

func (r *RequestBody) append(b []byte) []byte {
	b = msgpack.AppendUint(msgpack.AppendArray(b, 3), uint64(r.Replica))
	b = appendLen(b, r.Bodies)
	for i := range r.Bodies {
		b = r.Bodies[i].append(b)
	}
	return appendBins(b, r.Batches)
}

func (b *Batch) append(out []byte) []byte {
	out = msgpack.AppendBin(msgpack.AppendArray(out, 2), b.Choice)
	out = appendLen(out, b.Requests)
	for i := range b.Requests {
		out = appendDigest(out, &b.Requests[i])
	}
	return out
}

func (p *PrePrepare) append(b []byte) []byte {
	b = msgpack.AppendUint(msgpack.AppendArray(b, 6), uint64(p.View))
	b = msgpack.AppendUint(b, uint64(p.Seq))
	b = msgpack.AppendUint(b, uint64(p.Replica))
	b = msgpack.AppendBin(b, p.Choice)
	b = appendLen(b, p.Entries)
	for i := range p.Entries {
		b = p.Entries[i].Inline.append(msgpack.AppendArray(b, 2))
		b = appendDigest(b, &p.Entries[i].Digest)
	}
	return appendVotes(b, p.Commits)
}

// size is a bound on the encoding's length.
func (p *PrePrepare) size() int {
	n := 64 + len(p.Choice) + 44*len(p.Commits)
	for i := range p.Entries {
		n += 48 + len(p.Entries[i].Inline.Bytes) + 18*len(p.Entries[i].Inline.Auth)
	}
	return n
}

func (p *Prepare) append(b []byte) []byte {
	if p.Cookie == (MAC{}) && p.SyncMicros == 0 {
		return p.appendVote(msgpack.AppendArray(b, 5))
	}
	b = msgpack.AppendBin(p.appendVote(msgpack.AppendArray(b, 7)), p.Cookie[:])
	return msgpack.AppendUint(b, uint64(p.SyncMicros))
}

func (p *Prepare) appendVote(b []byte) []byte {
	b = msgpack.AppendUint(b, uint64(p.View))
	b = msgpack.AppendUint(b, uint64(p.Seq))
	b = appendDigest(b, &p.Digest)
	b = msgpack.AppendUint(b, uint64(p.Replica))
	return appendVotes(b, p.Commits)
}

func (c *Commit) append(b []byte) []byte {
	b = msgpack.AppendUint(msgpack.AppendArray(b, 4), uint64(c.View))
	b = msgpack.AppendUint(b, uint64(c.Seq))
	b = appendDigest(b, &c.Digest)
	return msgpack.AppendUint(b, uint64(c.Replica))
}

func (v *Vouch) append(b []byte) []byte {
	b = msgpack.AppendUint(msgpack.AppendArray(b, 5), uint64(v.Replica))
	b = msgpack.AppendUint(b, uint64(v.Client))
	b = msgpack.AppendUint(b, uint64(v.Slot))
	b = msgpack.AppendUint(b, v.Number)
	return appendDigest(b, &v.Digest)
}

func (r *Reply) append(b []byte) []byte {
	fields := replyFields
	if r.Watching != (Watching{}) {
		fields = replyFieldsWatching
	} else if r.present() {
		fields = replyFieldsFollowing
	}
	b = msgpack.AppendUint(msgpack.AppendArray(b, fields), uint64(r.View))
	b = msgpack.AppendUint(b, uint64(r.Seq))
	b = msgpack.AppendUint(b, uint64(r.Client))
	b = msgpack.AppendUint(b, uint64(r.Slot))
	b = msgpack.AppendUint(b, r.Number)
	b = msgpack.AppendUint(b, uint64(r.Replica))
	b = msgpack.AppendBool(b, r.Tentative)
	b = msgpack.AppendBool(b, r.ReadOnly)
	b = appendDigest(b, &r.Digest)
	b = msgpack.AppendBool(b, r.Full)
	b = msgpack.AppendBin(msgpack.AppendBin(b, r.Result), r.Labels)
	if fields >= replyFieldsFollowing {
		b = r.Following.append(b)
	}
	if fields == replyFieldsWatching {
		b = msgpack.AppendBool(msgpack.AppendUint(msgpack.AppendUint(b, r.Table), r.Recalls), r.Watched)
	}
	return b
}

func (d *Data) append(b []byte) []byte {
	b = msgpack.AppendUint(msgpack.AppendArray(b, 4), uint64(d.Replica))
	b = appendDigest(b, &d.Root)
	b = appendBins(b, d.Nodes)
	return msgpack.AppendUint(b, d.Size)
}

// size is an upper bound on the frame's length.
func (d *Data) size() int {
	size := 64
	for _, n := range d.Nodes {
		size += len(n) + 5
	}
	return size
}
