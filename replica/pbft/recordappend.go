package pbft

import (
	"bfsd/internal/base/msgpack"
	"bfsd/replica/wire"
)

// Each batch has these three records, so they are encoded without reflection, to the same bytes.

func newRecord(kind byte, size int) []byte { return append(make([]byte, 0, size), kind) }

// head is a record without its last field, the bodies.
func (f *acceptedFields) head(kind byte, size int) []byte {
	b := msgpack.AppendArray(newRecord(kind, size), 5)
	b = msgpack.AppendUint(b, uint64(f.View))
	b = msgpack.AppendUint(b, uint64(f.Seq))
	b = msgpack.AppendBin(b, f.Digest[:])
	return msgpack.AppendBin(b, f.Content)
}

func entryRecord(kind byte, e wire.PreparedEntry) []byte { return appendEntry(newRecord(kind, 64), e) }

func appendEntry(b []byte, e wire.PreparedEntry) []byte {
	b = msgpack.AppendArray(b, 4)
	b = msgpack.AppendUint(b, uint64(e.Seq))
	b = msgpack.AppendBin(b, e.Digest[:])
	b = msgpack.AppendUint(b, uint64(e.View))
	return msgpack.AppendBool(b, e.Void)
}

func (f *cookieFields) record() []byte {
	b := msgpack.AppendArray(newRecord(recordCookies, 64+18*len(f.Cookies)), 2)
	b = appendEntry(b, f.Entry)
	b = msgpack.AppendArray(b, len(f.Cookies))
	for i := range f.Cookies {
		b = msgpack.AppendBin(b, f.Cookies[i][:])
	}
	return b
}
