package fsstate

import (
	"bytes"
	"testing"

	"bfsd/internal/core/fsop"
)

func TestTheFunctionsOfTheSecondReleaseTakeEncodedOperations(t *testing.T) {
	write := &Op{Args: &Write{Object: Handle{Ino: 2}, Data: make([]byte, fsop.PagedMin)}}
	small, large := EncodeOp(&Op{Args: &Read{Count: 100}}), EncodeOp(&Op{Args: &Read{Count: fsop.PagedMin}})
	if !CopyAnswers(small) || CopyAnswers(EncodeOp(write)) || CopyAnswers(nil) {
		t.Error("CopyAnswers does not tell reads from other operations")
	}
	if _, a := LargeRead(small); a != nil {
		t.Error("a small read counts as large")
	}
	if _, a := LargeRead(large); a == nil || a.Count != fsop.PagedMin {
		t.Errorf("a large read decodes as %+v", a)
	}
	if got := PageLabels(EncodeOp(write)); len(got) == 0 || !bytes.Equal(got, write.PageLabels()) || PageLabels(nil) != nil {
		t.Errorf("a write has the labels %x, want %x", got, write.PageLabels())
	}
}
