package fsservice

import (
	"strings"

	"bfsd/fsstate/fsop"
)

// operationNames has the word for each kind of operation. It has "" for what the servers also send
// by themselves, which would displace a user's change from the live diagram: housekeeping, and reads.
var operationNames = func() (names [fsop.KindEnd]string) {
	for kind := fsop.KindNone + 1; kind < fsop.KindEnd; kind++ {
		if !kind.ReadOnly() {
			names[kind] = strings.ToLower(kind.String())
		}
	}
	names[fsop.KindSetSnapshots] = "snapshot" // as the command is called
	housekeeping := []fsop.Kind{
		fsop.KindUpkeep, fsop.KindVoteRoom, fsop.KindVoteSettings, fsop.KindUncover, fsop.KindPauseCovers,
	}
	for _, kind := range housekeeping {
		names[kind] = ""
	}
	return names
}()

// Name implements replica.Service.
func (s *Service) Name(op []byte) string {
	if _, bundled := fsop.CutBundle(op); bundled {
		return operationNames[fsop.KindWrite]
	}
	kind := fsop.Summarise(op).Kind
	if kind >= fsop.KindEnd || s.Routine(op) {
		return ""
	}
	return operationNames[kind]
}
