package tree

import (
	"bytes"
	"testing"
)

func TestAChangeOfASharedPageLeavesTheOtherKeyAlone(t *testing.T) {
	old, changed := bytes.Repeat([]byte{1}, ValueMax), bytes.Repeat([]byte{2}, ValueMax)
	both := [2]Key{{Lo: 1}, {Lo: 2}}
	for i, k := range both {
		tr := New()
		tr.Put(both[0], old)
		page, _ := tr.Get(both[0])
		tr.SharePage(both[1], (*[ValueMax]byte)(page))
		tr.Put(k, changed)
		if got, _ := tr.Get(both[1-i]); !bytes.Equal(got, old) {
			t.Errorf("a change of %v shows in %v", k, both[1-i])
		}
	}
}
