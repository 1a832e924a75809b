package pbft

import (
	"bytes"
	"slices"
	"testing"

	"bfsd/replica/wire"
)

// Readers of the log must find the record that would have been written with its pages.
func TestARecordWithoutItsPagesIsTheSameOnceTheyAreBack(t *testing.T) {
	op := bytes.Repeat([]byte("page"), 20*wire.PageSize/4+9)
	paged := wire.NewPagedRequest(100, 1, 2, 0, 3, op, make([]byte, 20*wire.LabelSize))
	paged.Auth = make([]wire.MAC, 4)
	small := wire.NewRequest(100, 2, 3, 0, 1, []byte("op"))
	for _, requests := range [][]*wire.Request{{}, {small}, {paged}, slices.Repeat([]*wire.Request{paged, small}, 9)} {
		f := acceptedFields{View: 1, Seq: 2}
		got, gaps := batchRecord(recordAccepted, f, &batch{content: []byte("content"), requests: requests})
		f.Content, f.Bodies = []byte("content"), []wire.Body{}
		for _, r := range requests {
			f.Bodies = append(f.Bodies, r.Body())
		}
		if !bytes.Equal(wire.FillGaps(got, gaps), record(recordAccepted, &f, 0)) || len(got) > len(op)/4 {
			t.Errorf("%d requests: the record differs, or has pages in its %d bytes", len(requests), len(got))
		}
	}
}

func TestRecordsWithoutReflectionHaveTheSameBytes(t *testing.T) {
	for bits := range 64 {
		e := wire.PreparedEntry{Seq: 1 << bits, Digest: wire.Digest{byte(bits)}, View: 1<<bits - 1, Void: bits%2 == 0}
		accepted := acceptedFields{View: e.View, Seq: e.Seq, Digest: e.Digest}
		cookies := cookieFields{Entry: e, Cookies: slices.Repeat([]wire.MAC{{1, 2}}, 1+bits)}
		bare, _ := batchRecord(recordAccepted, accepted, nil)
		for fields, got := range map[any][]byte{&e: entryRecord(recordPrepared, e), &accepted: bare, &cookies: cookies.record()} {
			if want := record(got[0], fields, 0); !bytes.Equal(got, want) {
				t.Errorf("%+v is %x, want %x", fields, got, want)
			}
		}
	}
}
