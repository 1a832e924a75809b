package voted

import (
	"cmp"
	"errors"
	"log/slog"
	"math"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"

	"bfsd/replica/observe"
	"bfsd/replica/pbft"
	"bfsd/replica/store"
	"bfsd/replica/wire"
)

// examined describes a store that no replica has open. The zero value is no store.
type examined struct {
	record
	path   string
	stable wire.Seq // its checkpoint
	voted  bool     // the replica may have voted with it
}

// examine changes nothing. last is the replica's record, if it has one.
func examine(disk vfs.FS, path string, last record) (examined, error) {
	s, err := store.Open(store.Options{
		FS: disk, Dir: path, Durability: store.Disk, ReadOnly: true, Epoch: math.MaxUint64, Log: slog.New(slog.DiscardHandler),
	})
	if errors.Is(err, store.ErrNoStore) {
		return examined{}, nil
	}
	if err != nil {
		return examined{}, err
	}
	defer s.Close()
	meta, _, err := s.Meta()
	if err != nil {
		return examined{}, err
	}
	e := examined{record: recordOf(s), path: path, stable: meta.Seq}
	if e.Store == "" { // a crash has interrupted its creation
		return examined{}, nil
	}
	c := s.Condition()
	// A loss empties the log, so then only the record can tell that there was no vote.
	wholeLog := c.New || strings.HasPrefix(c.Lost, observe.NoGenesis)
	unknown := !wholeLog && last == record{}
	if !c.Doubtful() || e.Store == last.Store || unknown {
		e.voted = true
		return e, nil
	}
	log, err := s.Records()
	e.voted = pbft.ShowsVotes(log)
	return e, err
}

// compare orders the stores with which one replica has voted. It rejoins at a later checkpoint than
// it has had, so a successor is further on.
func compare(a, b examined) int {
	return cmp.Or(cmp.Compare(a.Epoch, b.Epoch), cmp.Compare(a.stable, b.stable))
}
