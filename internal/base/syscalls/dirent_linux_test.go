package syscalls

import (
	"encoding/binary"
	"slices"
	"testing"
)

func TestNamesWithInodeZeroAreKeptAndCutRecordsFail(t *testing.T) {
	var records []byte
	for _, name := range []string{".", "..", "file"} {
		record := make([]byte, 24)
		binary.NativeEndian.PutUint16(record[16:], 24)
		copy(record[19:], name)
		records = append(records, record...)
	}
	names, err := AppendNames(nil, records)
	if err != nil || !slices.Equal(names, []string{"file"}) {
		t.Errorf("the names are %q: %v", names, err)
	}
	for _, bad := range [][]byte{records[:10], records[:23], make([]byte, 24)} {
		if _, err := AppendNames(nil, bad); err == nil {
			t.Errorf("%x is accepted", bad)
		}
	}
}
