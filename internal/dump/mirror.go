package dump

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"syscall"
	"time"

	"bfsd/internal/clusterdir"
	"bfsd/internal/epoch"
	"bfsd/internal/epoch/follow"
	"bfsd/internal/mirror"
	"bfsd/internal/terminal"
	"bfsd/internal/tree"
	"bfsd/replica/config"
)

// Mirrored describes a run of bfsd mirror.
type Mirrored struct {
	mirror.State

	Signers           Signers
	Received, Written uint64 // bytes of nodes
}

// UpdateMirror brings the directory c.Mirror to the cluster's present state. With verify it reads
// all of the directory first, otherwise a part.
func (c Export) UpdateMirror(ctx context.Context, verify bool) (*Mirrored, error) {
	file, text, err := c.clusterFile()
	if err != nil {
		return nil, err
	}
	m, err := mirror.Open(c.Mirror)
	if err != nil {
		return nil, fmt.Errorf("opening the mirror %s: %w", c.Mirror, err)
	}
	defer m.Close()
	done, err := c.update(ctx, m, file, text, verify)
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
		err = errors.Join(fmt.Errorf("%w; the mirror keeps what its last run has brought: give it more space, and delete nothing in it", err), m.Shrink(ctx))
	}
	if err != nil {
		return nil, fmt.Errorf("updating the mirror %s: %w", c.Mirror, err)
	}
	return done, nil
}

func (c Export) update(ctx context.Context, m *mirror.Mirror, file *config.Cluster, text []byte, verify bool) (*Mirrored, error) {
	epochs, err := c.epochsSince(m.State(), file)
	if err != nil {
		return nil, err
	}
	progress, finish := c.Progress("checking")
	lost, err := m.Scrub(ctx, verify, progress)
	if finish(); err != nil {
		return nil, err
	}
	if lost > 0 {
		c.Tell(fmt.Sprintf("DAMAGED: %s of the mirror, which are fetched again; check its disk", terminal.Size(lost)))
	}
	ctx, m.Failed = context.WithCancelCause(ctx)
	defer m.Failed(nil)
	began := time.Now()
	from, err := c.copy(ctx, file, epochs, m)
	if err := cmp.Or(context.Cause(ctx), err); err != nil {
		return nil, err
	}
	// The mirror must prove its state without the cluster, so this uses only what it will store.
	chain := from.encodeLinks()
	own, err := decodeHistory(text, chain)
	if err != nil {
		return nil, err
	}
	signers, err := own.signers(from.stored.CheckpointRef, from.certificate)
	if err != nil {
		return nil, err
	}
	if err := m.Commit(mirror.State{
		Sequence: uint64(from.stored.Seq), Root: tree.Ref{Digest: from.stored.Root}, Taken: began,
		Certificate: from.certificate, Chain: chain, ClusterFile: text,
	}); err != nil {
		return nil, err
	}
	if err := m.Compact(ctx); err != nil {
		return nil, fmt.Errorf("the changes have arrived, but old states were not freed: %w", err)
	}
	return &Mirrored{*m.State(), signers, from.received, m.Written()}, nil
}

// epochsSince returns the chain with the links of a mirror's state, which may be nil. The replicas
// in the file may all be gone, and a service cannot store links beside it.
func (c Export) epochsSince(s *mirror.State, file *config.Cluster) (*follow.Keeper, error) {
	epochs, err := clusterdir.OpenChain(file, c.Config)
	if err != nil || s == nil {
		return epochs, err
	}
	own, err := decodeHistory(s.ClusterFile, s.Chain)
	if err != nil {
		return nil, err
	}
	if own.file.ID != file.ID || own.file.Seed != file.Seed { // a cluster in memory has a new seed at each start
		return nil, fmt.Errorf("it has another file system than the cluster of %s; keep it, and choose another --dir", c.Config)
	}
	known, err := history{epochs.Chain(), file}.with(own.Links(), (*epoch.Chain).Extend)
	if err != nil {
		return nil, err
	}
	for _, link := range known.Links() {
		if err == nil && link.Order.Epoch > epochs.Chain().Epoch() {
			err = epochs.Adopt(link)
		}
	}
	return epochs, err
}
