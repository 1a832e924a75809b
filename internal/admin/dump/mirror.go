package dump

import (
	"bytes"
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"syscall"
	"time"

	"bfsd/internal/admin/mirror"
	"bfsd/internal/base/exit"
	"bfsd/internal/base/terminal"
	"bfsd/internal/base/tree"
	"bfsd/internal/cluster/clusterdir"
	"bfsd/replica/config"
	"bfsd/replica/epoch"
	"bfsd/replica/epoch/follow"
	"bfsd/replica/wire"
)

// Mirrored describes a run of bfsd mirror.
type Mirrored struct {
	mirror.State

	Signers           Signers
	Received, Written uint64 // bytes of nodes
}

// ErrOtherFiles says that a mirror is of another file system than the cluster's.
var ErrOtherFiles = errors.New("it has another file system")

// Update has the choices of a run of bfsd mirror.
type Update struct {
	Verify  bool   // read all of the directory first, not only a part
	Discard string // the StateName of a state that may give way to a cluster that went back
}

// StateName returns the start of a state's root, in hex.
func StateName(s *mirror.State) string { return hex.EncodeToString(s.Root.Digest[:8]) }

// UpdateMirror brings the directory c.Mirror to the cluster's present state.
func (c Create) UpdateMirror(ctx context.Context, u Update) (*Mirrored, error) {
	file, text, err := c.clusterFile()
	if err != nil {
		return nil, err
	}
	m, err := mirror.Open(c.Mirror)
	if err != nil {
		return nil, fmt.Errorf("opening the mirror %s: %w", terminal.Quote(c.Mirror), err)
	}
	defer m.Close()
	done, err := c.update(ctx, m, file, text, u)
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
		err = errors.Join(fmt.Errorf("%w; the mirror keeps what its last run has brought: give it more space, and delete nothing in it", err), m.Shrink(ctx))
	}
	if err != nil {
		return nil, fmt.Errorf("updating the mirror %s: %w", terminal.Quote(c.Mirror), err)
	}
	return done, nil
}

func (c Create) update(ctx context.Context, m *mirror.Mirror, file *config.Cluster, text []byte, u Update) (*Mirrored, error) {
	epochs, err := c.epochsSince(m.State(), file)
	if err != nil {
		return nil, err
	}
	if err := admit(m, u.Discard); err != nil {
		return nil, err
	}
	if err := c.scrub(ctx, m, u.Verify); err != nil {
		return nil, err
	}
	ctx, m.Failed = context.WithCancelCause(ctx)
	defer m.Failed(nil)
	began := time.Now()
	from, err := c.copy(ctx, file, epochs, clusterWatch{m, epochs, text})
	if err := context.Cause(ctx); err != nil {
		return nil, err
	}
	tooOld := m.CheckLevel()
	if err != nil {
		return nil, cmp.Or(tooOld, err)
	}
	state := mirror.State{
		Sequence: uint64(from.stored.Seq), Root: tree.Ref{Digest: from.stored.Root}, Taken: began,
		Certificate: from.certificate, Chain: from.encodeLinks(), ClusterFile: text,
	}
	if from.unchanged {
		state = *m.State()
	}
	signers, err := signersOf(&state)
	if err != nil {
		return nil, err
	}
	if from.unchanged {
		err = m.Confirm(began)
	} else {
		err = m.Commit(state)
	}
	if err != nil {
		return nil, err
	}
	if err := m.Compact(ctx); err != nil {
		return nil, fmt.Errorf("the changes have arrived, but old states were not freed: %w", err)
	}
	if m.SharesSlot() {
		c.Tell("WARNING: so many mirrors have used this key that this one may not notice if the cluster is rolled back; give it a key of its own")
	}
	if tooOld != nil { // copying needs no knowledge of the files, and a fresh mirror is better than none
		return nil, fmt.Errorf("the changes have arrived, but only a newer release can read them: %w", tooOld)
	}
	return &Mirrored{*m.State(), signers, from.received, m.Written()}, nil
}

// signersOf uses only what a mirror stores, because that must prove its state without the cluster.
func signersOf(s *mirror.State) (Signers, error) {
	own, err := decodeHistory(s.ClusterFile, s.Chain)
	if err != nil {
		return Signers{}, err
	}
	return own.signers(wire.CheckpointRef{Seq: wire.Seq(s.Sequence), Root: s.Root.Digest}, s.Certificate)
}

// clusterWatch takes another cluster.toml or chain for a change, because a mirror stores both.
type clusterWatch struct {
	*mirror.Mirror
	epochs      *follow.Keeper
	clusterFile []byte
}

// IsCurrent implements transfer.Holder.
func (w clusterWatch) IsCurrent(self wire.ClientID, ask func(op []byte) ([]byte, error)) (bool, error) {
	s, chain := w.State(), history{Chain: w.epochs.Chain()}.encodeLinks()
	if s == nil || !bytes.Equal(s.ClusterFile, w.clusterFile) || !bytes.Equal(s.Chain, chain) {
		return false, nil
	}
	return w.Mirror.IsCurrent(self, ask)
}

// admit ends the run of a mirror that has refused its cluster, unless discard names its state.
func admit(m *mirror.Mirror, discard string) error {
	switch refused := m.Health().Refused; {
	case discard == "" && refused:
		return mirror.ErrWentBack
	case discard == "":
		return nil
	case m.State() == nil || discard != StateName(m.State()):
		return exit.With(exit.Usage, fmt.Errorf("--discard %s does not name the state that it has; run bfsd mirror without that flag", terminal.Quote(discard)))
	}
	m.Discard()
	return nil
}

func (c Create) scrub(ctx context.Context, m *mirror.Mirror, all bool) error {
	progress, finish := c.Progress("checking")
	_, err := m.Scrub(ctx, all, progress)
	finish()
	if damaged := m.Health().Damaged; damaged > 0 {
		c.Tell(fmt.Sprintf("DAMAGED: %s of the mirror, which are fetched again; check its disk", terminal.Size(damaged)))
	}
	return err
}

// epochsSince returns the chain with the links of a mirror's state, which may be nil. The replicas
// in the file may all be gone, and a service cannot store links beside it.
func (c Create) epochsSince(s *mirror.State, file *config.Cluster) (*follow.Keeper, error) {
	epochs, err := clusterdir.OpenChain(file, c.Config)
	if err != nil || s == nil {
		return epochs, err
	}
	own, err := decodeHistory(s.ClusterFile, s.Chain)
	if err != nil {
		return nil, err
	}
	if own.file.ID != file.ID || own.file.Seed != file.Seed { // a cluster in memory has a new seed at each start
		return nil, fmt.Errorf("%w than the cluster of %s; keep it, and choose another --dir", ErrOtherFiles, terminal.Quote(c.Config))
	}
	known, err := history{epochs.Chain(), file}.with(own.Links(), (*epoch.Chain).Extend)
	if err != nil {
		return nil, err
	}
	for _, link := range known.Links() {
		if err == nil && link.Change.Epoch > epochs.Chain().Epoch() {
			err = epochs.Adopt(link)
		}
	}
	return epochs, err
}
