package pbft

import (
	"errors"
	"fmt"

	"bfsd/internal/base/msgpack"
	"bfsd/replica/wire"
)

// The log's records: a kind byte, then a msgpack array.
const (
	recordAccepted = 1 // a proposal was accepted: a Q entry, with everything needed to execute it
	recordPrepared = 2 // a prepared certificate: a P entry
	recordAbandon  = 3 // a promise not to prepare (legacy.go)
	recordQ        = 4 // a Q entry without content: this replica's NEW-VIEW planned beyond the window
	recordView     = 5 // the view, and the NEW-VIEW that started it
	recordExecuted = 6 // a batch executed that had not prepared here: see readFloor. Of batch 0: see probeDisk
	recordContent  = 7 // the content of a batch that was adopted, not accepted
	recordDecided  = 8 // the decisions up to a checkpoint, recorded before its CHECKPOINT leaves
	recordEstimate = 9 // like recordView, but the view is an estimate for which this replica has not asked (rejoin.go)

	recordCookies = 10 // of the votes in the certificate that follows (remind.go)
	recordMarked  = 11 // a recordView or recordEstimate, and the mark (lazy.go)
)

// acceptedFields omits the content if an earlier record of the slot has it: a new view proposes the old one's batches again.
type acceptedFields struct {
	View    wire.View
	Seq     wire.Seq
	Digest  wire.Digest
	Content []byte
	Bodies  []wire.Body

	runs []wire.Run // see Recovered.Runs
}

type abandonFields struct {
	View wire.View
	Seq  wire.Seq
}

// decidedFields has the batches First, First+1, ….
type decidedFields struct {
	First   wire.Seq
	Digests []wire.Digest
}

type executedFields struct{ Seq wire.Seq }

type viewFields struct {
	View     wire.View
	Proposed bool // this replica, the primary of View, has sent its NEW-VIEW or is about to
	Active   bool
	NewView  []byte   // the latest known; that of View if Active
	Nonces   []uint64 // by replica: the incarnation that this replica vouched for (incarnations.go)

	mark wire.View // of the markedFields around the record
}

type markedFields struct {
	Mark   wire.View
	Record []byte
}

type cookieFields struct {
	Entry   wire.PreparedEntry
	Cookies []wire.MAC // by replica; zero: none
}

// estimateFields is the record of a view that this replica may leave again for a lower one.
type estimateFields struct {
	Nonce uint64 // of the QUERY-STABLE whose answers led to the view
	New   bool   // the store was new then, so enough vouchers can still prove that there is nothing to estimate
	At    viewFields
}

// persist appends a record to the log, if there is one.
func (c *Core) persist(seq wire.Seq, record func() []byte, out *Effects) {
	if !c.cfg.Volatile {
		out.add(Persist{Seq: seq, Record: record()})
	}
}

// persistBatch is persist for a record that batchRecord makes. b may be nil.
func (c *Core) persistBatch(kind byte, e wire.PreparedEntry, b *batch, out *Effects) {
	if !c.cfg.Volatile {
		out.add(c.batchEffect(kind, e, b))
	}
}

func (c *Core) batchEffect(kind byte, e wire.PreparedEntry, b *batch) Persist {
	p := Persist{Seq: e.Seq, Batch: e.Digest}
	p.Record, p.Gaps = batchRecord(kind, acceptedFields{View: e.View, Seq: e.Seq, Digest: e.Digest}, b)
	return p
}

func record(kind byte, v any, size int) []byte { return wire.MarshalKind(kind, v, size) }

func decidedRecord(first wire.Seq, digests []wire.Digest) []byte {
	return record(recordDecided, &decidedFields{first, digests}, 32+34*len(digests))
}

// batchRecord encodes a record, with the content if no earlier record has it.
func batchRecord(kind byte, f acceptedFields, b *batch) ([]byte, []wire.Gap) {
	if b == nil || b.logged {
		return append(f.head(kind, 64), msgpack.Nil), nil
	}
	b.logged, f.Content = true, b.content
	size := 128 + len(f.Content)
	for _, r := range b.requests {
		size += 16 + r.BodySize() - len(r.Pages().Digests)*wire.PageSize + 18*len(r.Auth)
	}
	return wire.AppendBodies(f.head(kind, size), b.requests)
}

func executedRecord(seq wire.Seq) []byte { return record(recordExecuted, &executedFields{seq}, 16) }

// persistView records the view, and the other facts that must never be lost.
func (c *Core) persistView(out *Effects) {
	if c.cfg.Volatile {
		return
	}
	f := &viewFields{View: c.view, Proposed: c.view > 0 && c.vc.proposed >= c.view, Active: c.active, Nonces: c.incarnations.nonces}
	if c.vc.latest != nil {
		f.NewView = wire.Encode(c.vc.latest)
	}
	b := viewRecord(f)
	if c.rejoin.inProvisionalView() {
		b = record(recordEstimate, &estimateFields{Nonce: c.rejoin.query.nonce, New: c.rejoin.claimsNew(), At: *f}, len(b)+16)
	}
	if c.lazy.mark > 0 {
		b = record(recordMarked, &markedFields{c.lazy.mark, b}, len(b)+16)
	}
	out.add(Persist{View: c.view, Record: b})
}

func viewRecord(f *viewFields) []byte {
	return record(recordView, f, 64+10*len(f.Nonces)+len(f.NewView))
}

// decodeRecord returns *acceptedFields, *decidedFields, *wire.PreparedEntry, *abandonFields, *executedFields, *viewFields,
// *estimateFields or *cookieFields.
func decodeRecord(b []byte) (kind byte, fields any, err error) {
	if len(b) == 0 {
		return 0, nil, errors.New("decode log record: empty")
	}
	var n int
	switch kind = b[0]; kind {
	case recordDecided:
		fields, n = new(decidedFields), 2
	case recordAccepted, recordContent:
		fields, n = new(acceptedFields), 5
	case recordPrepared, recordQ:
		fields, n = new(wire.PreparedEntry), 4
	case recordAbandon:
		fields, n = new(abandonFields), 2
	case recordExecuted:
		fields, n = new(executedFields), 1
	case recordView:
		fields, n = new(viewFields), 5
	case recordEstimate:
		fields, n = new(estimateFields), 3
	case recordCookies:
		fields, n = new(cookieFields), 2
	case recordMarked:
		return decodeMarked(b[1:])
	default:
		return 0, nil, fmt.Errorf("decode log record: unknown kind %d", kind)
	}
	err = wire.Unmarshal(b[1:], fields, n)
	if kind == recordView && err != nil {
		err = wire.Unmarshal(b[1:], fields, n-1) // the older format, without Nonces
	}
	if err != nil {
		return 0, nil, fmt.Errorf("decode log record of kind %d: %w", kind, err)
	}
	return kind, fields, nil
}

// decodeMarked returns the record inside, with its mark.
func decodeMarked(b []byte) (kind byte, fields any, err error) {
	var m markedFields
	if err := wire.Unmarshal(b, &m, 2); err != nil {
		return 0, nil, fmt.Errorf("decode marked log record: %w", err)
	}
	if len(m.Record) == 0 || m.Record[0] != recordView && m.Record[0] != recordEstimate {
		return 0, nil, errors.New("decode marked log record: it is not about a view")
	}
	kind, fields, err = decodeRecord(m.Record)
	switch f := fields.(type) {
	case *viewFields:
		f.mark = m.Mark
	case *estimateFields:
		f.At.mark = m.Mark
	}
	return kind, fields, err
}

// logRecord is a decoded record.
type logRecord struct {
	kind   byte
	view   wire.View // of a vote; else 0
	seq    wire.Seq  // 0: the record is about a view
	fields any       // from decodeRecord
}

func decodeRecords(log [][]byte, runs [][]wire.Run) (records []logRecord, unreadable int) {
	for i, b := range log {
		kind, fields, err := decodeRecord(b)
		r := logRecord{kind: kind, fields: fields}
		switch f := fields.(type) {
		case *acceptedFields:
			r.view, r.seq = f.View, f.Seq
			if runs != nil {
				f.runs = runs[i]
			}
		case *wire.PreparedEntry:
			r.view, r.seq = f.View, f.Seq
		case *abandonFields:
			r.view, r.seq = f.View, f.Seq
		case *executedFields:
			r.seq = f.Seq
		case *cookieFields:
			r.seq = f.Entry.Seq
		case *decidedFields:
			r.seq = f.First + wire.Seq(len(f.Digests)) - 1
		}
		if err == nil {
			records = append(records, r)
		}
	}
	return records, len(log) - len(records)
}

// Settle adds to a log that those batches have committed that prepared in it, unless their replica accepted or executed another one later.
// last is the highest number that prepared. No vote may depend on that: it serves backups when the other replicas are gone.
func Settle(log [][]byte) (settled [][]byte, last wire.Seq) {
	prepared := make(map[wire.Seq]wire.Digest)
	records, _ := decodeRecords(log, nil)
	for _, r := range records {
		switch f := r.fields.(type) {
		case *wire.PreparedEntry:
			if r.kind == recordPrepared {
				prepared[r.seq], last = f.Digest, max(last, r.seq)
			}
		case *acceptedFields:
			if r.kind == recordAccepted && f.Digest != prepared[r.seq] {
				delete(prepared, r.seq)
			}
		case *executedFields:
			delete(prepared, r.seq)
		}
	}
	for _, r := range records {
		if d, ok := prepared[r.seq]; ok {
			settled = append(settled, decidedRecord(r.seq, []wire.Digest{d}))
			delete(prepared, r.seq)
		}
	}
	return append(settled, log...), last
}
