package doctor

import (
	"testing"

	"bfsd/replica/observe"
)

// The advice for such an entry is a command, so a liar must not choose it.
func TestALiarNeitherInventsNorHidesALooseExport(t *testing.T) {
	truth := []observe.LooseExport{{Entry: 2, FrontEnds: []uint32{100, 103}}}
	lie := []observe.LooseExport{{Entry: 1}, {Entry: 1}, {Entry: 2, FrontEnds: []uint32{103, 100}}}
	report := Report{Replicas: make([]Replica, 4)}
	for i, said := range [][]observe.LooseExport{lie, truth, truth, nil} {
		report.Replicas[i].ID, report.Replicas[i].LooseExports = uint32(i), said
	}
	if got := report.looseExports(1); len(got) != 1 || got[0].Entry != 2 || got[0].FrontEnds[0] != 100 {
		t.Errorf("the entries are %+v, want %+v", got, truth)
	}
}
