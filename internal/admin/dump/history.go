package dump

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"slices"

	"bfsd/replica"
	"bfsd/replica/config"
	"bfsd/replica/epoch"
	"bfsd/replica/epoch/follow"
	"bfsd/replica/wire"
)

// history is a cluster.toml with the links before and after its epoch. It says who may have signed
// a checkpoint of any age, while a chain names only today's replicas.
type history struct {
	*epoch.Chain
	file *config.Cluster // with which the chain began
}

// errNoLinks says that a history does not reach an epoch.
var errNoLinks = errors.New("links of the chain are missing")

// link returns the link that led to an epoch, or nil.
func (h history) link(number uint64) *epoch.Link {
	if number <= h.Missing() || number > h.Epoch() {
		return nil
	}
	return h.Links()[number-h.Missing()-1]
}

// in returns the cluster of an epoch. The replicas of an ended one may have only their keys. The
// file counts before the links, whose checkpoints the keys of an ended epoch can sign again.
func (h history) in(number uint64) (*config.Cluster, error) {
	switch number {
	case h.file.Epoch.Number:
		return h.file, nil
	case h.Epoch():
		return h.Cluster(), nil
	}
	end := h.link(number + 1)
	if end == nil {
		return nil, errNoLinks
	}
	c := *h.file
	c.Epoch, c.Replicas = config.Epoch{Number: number}, nil
	if start := h.link(number); start != nil {
		c.Epoch = start.Begins()
	}
	for i, key := range end.Change.From {
		c.Replicas = append(c.Replicas, config.Replica{ID: wire.ReplicaID(i), Key: key})
	}
	return &c, nil
}

// at returns the cluster of the last epoch that began at or before a checkpoint. So the sequence
// number alone decides whose keys count, and an archive cannot claim an epoch that had ended.
func (h history) at(seq wire.Seq) (*config.Cluster, error) {
	for number := h.Epoch(); ; number-- {
		if c, err := h.in(number); err != nil || c.Epoch.Start().Seq <= seq {
			return c, err
		}
	}
}

// ofStore returns the history of a store with a checkpoint in an epoch. The store may be of another
// beginning of the cluster than the file. Its replica then has none of the links, so they come from
// the chain at path.
func (h history) ofStore(number uint64, at wire.CheckpointRef, path string) (_ history, err error) {
	if number < h.Missing() {
		beside, _ := follow.Open(h.file, path, follow.BestEffort(), follow.Log(slog.New(slog.DiscardHandler))) // which never fails
		h, err = h.with(beside.Chain().Links(), (*epoch.Chain).Extend)
		if err != nil {
			return h, err
		}
	}
	end := h.link(number + 1)
	if end == nil || at.Seq < end.Seq || at == end.Begins().Start() {
		return h, nil
	}
	return h.until(number) // the store has gone past the link, which would disown its signatures
}

// until returns the history as it was in an ended epoch. If the file is later, its addresses stand
// in for those of that time.
func (h history) until(number uint64) (history, error) {
	file := h.file
	if number < file.Epoch.Number {
		then, err := h.in(number)
		if err != nil {
			return h, err
		}
		if then.N() > file.N() || (number > 0 && h.link(number) == nil) {
			return h, fmt.Errorf("the store is of another beginning of the cluster than cluster.toml: give --config a cluster.toml of epoch %d", number)
		}
		for i, r := range then.Replicas {
			then.Replicas[i] = file.Replicas[i]
			then.Replicas[i].Key, then.Replicas[i].KeyNumber = r.Key, 0
		}
		file = then
	}
	links := slices.DeleteFunc(slices.Clone(h.Links()), func(l *epoch.Link) bool { return l.Change.Epoch > number })
	return history{epoch.Begin(file), file}.with(links, (*epoch.Chain).Restore)
}

// had reports whether some epoch had a replica.
func (h history) had(id uint32) bool {
	return int64(id) < int64(h.Cluster().N()) ||
		slices.ContainsFunc(h.Links(), func(l *epoch.Link) bool { return int64(id) < int64(len(l.Change.From)) })
}

// with adds those of the ascending links that adjoin the chain. add is Chain.Extend or
// Chain.Restore.
func (h history) with(links []*epoch.Link, add func(*epoch.Chain, *epoch.Link) (*epoch.Chain, error)) (_ history, err error) {
	for _, l := range slices.Backward(links) {
		if err == nil && l.Change.Epoch == h.Missing() {
			h.Chain, err = add(h.Chain, l)
		}
	}
	for _, l := range links {
		if err == nil && l.Change.Epoch == h.Epoch()+1 {
			h.Chain, err = add(h.Chain, l)
		}
	}
	return h, err
}

// encodeLinks returns the chain as an archive has it: one link a line.
func (h history) encodeLinks() (b []byte) {
	for _, l := range h.Links() {
		b = append(append(b, l.Encode()...), '\n')
	}
	return b
}

// decodeHistory returns what an archive says about its own cluster.
func decodeHistory(clusterFile, chain []byte) (history, error) {
	file, err := config.Parse(clusterFile)
	if err != nil {
		return history{}, fmt.Errorf("the cluster.toml in it: %w", cmp.Or(checkRelease(clusterFile), err))
	}
	var links []*epoch.Link
	for line := range bytes.Lines(chain) {
		l, err := epoch.DecodeLink(bytes.TrimSuffix(line, []byte("\n")))
		if err != nil {
			return history{}, err
		}
		links = append(links, l)
	}
	h, err := history{epoch.Begin(file), file}.with(links, (*epoch.Chain).Restore)
	if err == nil && !slices.Equal(h.Links(), links) {
		err = errors.New("its chain has a gap, or is out of order")
	}
	return h, err
}

// Signers says who vouches for a checkpoint. The zero value is nobody.
type Signers struct {
	Epoch    uint64           // of the replicas
	Replicas wire.Certificate // empty if Sealed
	Sealed   bool             // the epoch ended at the checkpoint, so a link proves it
}

// None reports whether nobody has signed.
func (s Signers) None() bool { return !s.Sealed && len(s.Replicas) == 0 }

// String names the signers.
func (s Signers) String() string {
	switch {
	case s.None():
		return "nobody"
	case s.Sealed:
		return fmt.Sprintf("the replicas that ended epoch %d", s.Epoch)
	case s.Epoch > 0:
		return fmt.Sprintf("%s of epoch %d", ListReplicas(s.Replicas), s.Epoch)
	}
	return ListReplicas(s.Replicas)
}

// signers verifies a checkpoint's certificate, which may be empty.
func (h history) signers(at wire.CheckpointRef, certificate [][]byte) (Signers, error) {
	c, err := h.at(at.Seq)
	switch {
	case err != nil:
		return Signers{}, err
	case at.Seq > 0 && at == c.Epoch.Start():
		return Signers{Epoch: c.Epoch.Number - 1, Sealed: true}, nil
	case len(certificate) == 0:
		return Signers{}, nil
	}
	proof, err := replica.VerifyCertificate(c, at, certificate)
	return Signers{Epoch: c.Epoch.Number, Replicas: proof}, err
}
