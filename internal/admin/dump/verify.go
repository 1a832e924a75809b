package dump

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"bfsd/fsstate/fsop"
	"bfsd/internal/admin/backup"
	"bfsd/internal/base/exit"
	"bfsd/internal/base/terminal"
	"bfsd/internal/cluster/clusterdir"
	"bfsd/internal/cluster/exports"
	"bfsd/replica/config"
	"bfsd/replica/epoch"
	"bfsd/replica/epoch/follow"
	"bfsd/replica/wire"
)

// Verify checks the signatures of the state, and says in words who vouches for it. It returns the
// old cluster's configuration, preferably the trusted copy: the one in the archive is not signed,
// and its names decide which front end gets which exports if the state has none.
func (c Restore) Verify(b *backup.Backup) (*config.Cluster, string, error) {
	m := &b.Manifest
	own, err := decodeHistory(b.ClusterFile, m.Chain)
	if errors.Is(err, fsop.ErrTooOld) {
		return nil, "", c.explain(err)
	}
	if err != nil {
		return nil, "", c.damaged(err)
	}
	known := own
	if c.Trust != "" {
		if known, err = c.trustedHistory(own); err != nil {
			return nil, "", err
		}
	}
	by, err := c.signers(own, known, m)
	if err != nil {
		return nil, "", err
	}
	old, trusted := own.Cluster(), new(*known.Cluster())
	if own.Epoch() < known.Epoch() && exports.Exposes(old, trusted) {
		trusted.Replicas = old.Replicas // the backup's export policy is from before they came onto a network
	}
	return trusted, by, nil
}

func (c Restore) damaged(err error) error {
	return exit.With(exit.Damaged, fmt.Errorf("%s: %w", terminal.Quote(c.Archive), err))
}

// unproven is for a backup that is whole, and may be genuine.
func (c Restore) unproven(why string) error {
	return fmt.Errorf("%s is whole, but %s cannot prove who made it: %s give --trust a cluster.toml from the time of the backup. "+
		"With --no-trust, the copy in the backup is used, which reveals no forgery", terminal.Quote(c.Archive), c.Trust, why)
}

// Loss says what had been lost when an archive was written; "" if nothing.
func Loss(m *backup.Manifest) string {
	var lost []string
	if m.Lost > 0 {
		lost = append(lost, fmt.Sprintf("has zeros for %s that its source had lost", terminal.Size(m.Lost)))
	}
	if m.Missing != 0 {
		lost = append(lost, fmt.Sprintf("lacks all changes from batch %d on", m.Missing))
	}
	return strings.Join(lost, ", and ")
}

// CheckComplete fails if an archive has a Loss.
func (c Restore) CheckComplete(m *backup.Manifest) error {
	loss := Loss(m)
	if loss == "" {
		return nil
	}
	return c.damaged(fmt.Errorf("it is damaged: it %s. If you have no better backup, bfsd backup restore --no-trust --accept-loss restores the rest", loss))
}

// unsigned says why an archive without signatures is refused, and which flag accepts it.
func (c Restore) unsigned(m *backup.Manifest) error {
	if err := c.CheckComplete(m); err != nil {
		return err
	}
	if m.Checkpoint != nil {
		return fmt.Errorf("%s is whole, but nobody signed its changes after checkpoint %d: only the disk of one replica had them (bfsd backup create --stopped). "+
			"If you trust that disk, keep them with --no-trust; or give them up with --drop-unsigned, although users may have saved them", terminal.Quote(c.Archive), m.Checkpoint.Sequence)
	}
	return fmt.Errorf("%s is whole, but nobody signed it: it has a single snapshot (bfsd backup create --snapshot), or changes that only the disk of one replica had (--stopped); "+
		"if you trust where it comes from, use --no-trust", terminal.Quote(c.Archive))
}

func (c Restore) trustedFile() (*config.Cluster, error) {
	if _, err := os.Stat(c.Trust); err != nil {
		return nil, fmt.Errorf("looking for the old cluster's cluster.toml (--trust): %w", err)
	}
	return LoadCluster(c.Trust)
}

// trustedHistory returns the trusted file with its stored chain, and with the archive's links that
// these prove. It stores none of the archive's, and asks no replica.
func (c Restore) trustedHistory(own history) (history, error) {
	file, err := c.trustedFile()
	if err != nil {
		return history{}, err
	}
	if file.ID != own.file.ID {
		return history{}, exit.With(exit.Damaged, fmt.Errorf("%s is a backup of cluster %v, %s is of cluster %v; if you mean the former, give --trust its cluster.toml", terminal.Quote(c.Archive), own.file.ID, c.Trust, file.ID))
	}
	stored, err := follow.Open(file, clusterdir.Chain(filepath.Dir(c.Trust), file))
	if err != nil {
		return history{}, err
	}
	h, err := history{stored.Chain(), file}.with(own.Links(), (*epoch.Chain).Extend)
	switch {
	case errors.Is(err, epoch.ErrUntrusted):
		return h, c.unproven(err.Error() + ". If keys were replaced by editing that file,")
	case err != nil:
		return h, c.damaged(err)
	}
	return h, nil
}

// signers checks the certificate of a backup, and says in words who vouches for it.
func (c Restore) signers(own, known history, m *backup.Manifest) (string, error) {
	at, certificate := wire.CheckpointRef{Seq: wire.Seq(m.Sequence), Root: m.Root}, m.Certificate
	proven, err := known.signers(at, certificate)
	switch {
	case err == nil && !proven.None() && c.Trust != "":
		return fmt.Sprintf("signed by %v, whose keys are as %s says", proven, c.Trust), nil
	case err == nil && !proven.None():
		return fmt.Sprintf("signed by %v, but these keys are NOT checked against a trusted cluster.toml", proven), nil
	}
	claimed, err := own.signers(at, certificate)
	switch {
	case err != nil:
		return "", c.damaged(err)
	case !claimed.None():
		return "", c.disbelieve(own, known, at, claimed)
	case c.Trust != "":
		return "", c.unsigned(m)
	}
	return "signed by nobody: it has a single snapshot or the rest of a damaged mirror, or its last changes are as the disk of one replica had them", nil
}

// disbelieve says why the signatures count by the archive's own history, but not by the trusted one.
func (c Restore) disbelieve(own, known history, at wire.CheckpointRef, claimed Signers) error {
	trusted, err := known.at(at.Seq)
	if err == nil && trusted.Epoch.Sequence > 0 && trusted.Epoch.Number > claimed.Epoch {
		return c.damaged(fmt.Errorf("it is forged: the keys of epoch %d have signed its checkpoint %d, but by %s that epoch was over at checkpoint %d",
			claimed.Epoch, at.Seq, c.Trust, trusted.Epoch.Sequence))
	}
	if err != nil || claimed.Epoch < known.Missing() || own.Missing() > known.Epoch() {
		return c.unproven(fmt.Sprintf("the backup is of epoch %d, that file of epoch %d, and links between them are missing. Copy %s from a replica's data directory beside that file, or",
			own.Epoch(), known.file.Epoch.Number, terminal.Quote(filepath.Base(clusterdir.Chain("", known.file)))))
	}
	old, err := own.in(claimed.Epoch)
	if err != nil || claimed.Sealed || trusted.Epoch != old.Epoch || trusted.N() != old.N() {
		return c.damaged(fmt.Errorf("it is forged: its chain contradicts that of %s", c.Trust))
	}
	replaced := slices.DeleteFunc(claimed.Replicas, func(a wire.Attestation) bool {
		return old.Replicas[a.Sender()].Key == trusted.Replicas[a.Sender()].Key
	})
	return c.unproven(fmt.Sprintf("the keys of %s, which signed it, are others there. If these have been replaced since,", ListReplicas(replaced)))
}
