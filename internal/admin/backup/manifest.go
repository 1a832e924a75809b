package backup

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/pelletier/go-toml/v2"

	"bfsd/fsstate/fsop"
)

// Manifest identifies the state in an archive.
type Manifest struct {
	Sequence    uint64   // of the checkpoint
	Root        [32]byte // of its state
	Certificate [][]byte // proof of Root: opaque here
	Taken       time.Time
	Lost        uint64      // bytes in bad blocks, for which the archive has zeros
	Missing     uint64      // the first batch of a stopped replica's log that its disk lacked; 0: none
	Checkpoint  *Checkpoint // nil, unless unsigned changes follow a signed state
	Chain       []byte      // the links between the cluster's epochs: opaque here, and an entry of its own

	Level fsop.FeatureLevel // Write sets it to the state's, if that is above levelUnnamed

	oldVersion int  // of an archive of version 1 or 2 that was read; else 0
	chained    bool // the archive has the entry for Chain
}

func (m *Manifest) old() bool { return m.oldVersion != 0 }

// unusedName returns a word that is in no file's name, because it depends on all names.
func (m *Manifest) unusedName() string { return hex.EncodeToString(m.Root[:12]) }

const (
	format  = "bfsd backup"
	version = 3
	// versionChain is version 1 with a chain. Later versions have a field for that.
	versionChain = 2
	// levelUnnamed is the last feature level that the manifest does not name: its release refuses
	// unknown fields. No checksum covers the level in the state, so it cannot tell a later release
	// from a wrong bit.
	levelUnnamed fsop.FeatureLevel = 5

	manifestMax    = 64 << 10 // bytes; 13 signatures fit in a tenth of it
	certificateMax = 64       // parts
)

// manifestFile is the manifest's format.
type manifestFile struct {
	Format  string            `toml:"format"`
	Version int               `toml:"version" comment:"Format of this archive."`
	Level   fsop.FeatureLevel `toml:"feature_level,omitempty" comment:"Only releases that know it can restore this archive."`
	Taken   time.Time         `toml:"taken" comment:"When bfsd backup create ran, by its machine's clock."`
	Lost    uint64            `toml:"lost_bytes,omitempty" comment:"The disk had bad blocks. So many bytes are zeros instead."`
	Missing uint64            `toml:"missing_batch,omitempty" comment:"The disk lacked this batch, so all changes from it on are missing."`
	Chained bool              `toml:"chain,omitempty" comment:"The archive has the entry chain."`
	stateFile
	Checkpoint *stateFile `toml:"checkpoint,omitempty" comment:"Nobody signed the state above. The entry undo leads back to this one, which bfsd backup restore --drop-unsigned restores."`
}

// stateFile identifies one state.
type stateFile struct {
	Sequence    uint64   `toml:"sequence" comment:"The checkpoint: everything ordered up to this number is in it, and nothing after."`
	Root        string   `toml:"root" comment:"The digest of the whole state, in hex."`
	Certificate []string `toml:"certificate,multiline" comment:"CHECKPOINT messages in base64, each signed by a replica of the cluster in cluster.toml: they prove the root."`
}

// manifestHead is part of the format, like all comments: a reader refuses a manifest with other bytes.
const manifestHead = "# A bfsd backup: files/ is the tree. bfsd backup verify checks it, and bfsd backup restore makes a new cluster of it.\n" +
	"# Unpack by hand, on a local disk:  mkdir -m 700 DIR && tar -xpf ARCHIVE --acls --xattrs -C DIR --strip-components=2 bfsd-backup/files\n" +
	"# BusyBox has neither --acls nor --xattrs. To bring files back into a running cluster, follow docs/backup.md.\n\n"

// oldComments turns the comments into those of versions 1 and 2.
var oldComments = strings.NewReplacer(
	manifestHead, "# A bfsd backup: files/ is the tree, for any tar; bfsd import makes a new cluster of it, and checks it first.\n"+
		"# Unpack by hand:  tar -xpf ARCHIVE -C DIR --strip-components=2 bfsd-backup/files\n\n",
	"can restore this", "can import this",
	"When bfsd backup create ran", "When bfsd export ran",
	"--drop-unsigned", "--trust",
)

func encodeState(sequence uint64, root [32]byte, certificate [][]byte) stateFile {
	f := stateFile{Sequence: sequence, Root: hex.EncodeToString(root[:]), Certificate: []string{}}
	for _, part := range certificate {
		f.Certificate = append(f.Certificate, base64.StdEncoding.EncodeToString(part))
	}
	return f
}

func (f *stateFile) decode() (*Checkpoint, error) {
	c := &Checkpoint{Sequence: f.Sequence}
	root, err := hex.DecodeString(f.Root)
	if err != nil || len(root) != len(c.Root) {
		return nil, fmt.Errorf("reading the manifest: the root is not %d hex digits", 2*len(c.Root))
	}
	copy(c.Root[:], root)
	for i, part := range f.Certificate {
		b, err := base64.StdEncoding.Strict().DecodeString(part)
		if err != nil {
			return nil, fmt.Errorf("reading the manifest: signature %d is not base64", i)
		}
		c.Certificate = append(c.Certificate, b)
	}
	return c, nil
}

func (m *Manifest) encode() ([]byte, error) {
	f := manifestFile{
		Format: format, Version: version, Level: m.Level, Taken: m.Taken.UTC().Truncate(time.Second), Lost: m.Lost,
		stateFile: encodeState(m.Sequence, m.Root, m.Certificate),
	}
	if m.old() {
		f.Version = m.oldVersion
	} else {
		f.Missing, f.Chained = m.Missing, m.chained
	}
	if c := m.Checkpoint; c != nil {
		f.Checkpoint = new(encodeState(c.Sequence, c.Root, c.Certificate))
	}
	b, err := toml.Marshal(f)
	if err != nil {
		return nil, fmt.Errorf("encoding the manifest: %w", err)
	}
	b = append([]byte(manifestHead), b...)
	if m.old() {
		b = []byte(oldComments.Replace(string(b)))
	}
	if len(b) > manifestMax || len(m.Certificate) > certificateMax {
		return nil, fmt.Errorf("encoding the manifest: %d bytes with %d signatures; at most %d and %d are read again", len(b), len(m.Certificate), manifestMax, certificateMax)
	}
	return b, nil
}

// checkRelease fails with fsop.ErrTooOld if a manifest names a later format or feature level.
func checkRelease(b []byte) error {
	var f struct {
		Format  string            `toml:"format"`
		Version int               `toml:"version"`
		Level   fsop.FeatureLevel `toml:"feature_level"`
	}
	_ = toml.Unmarshal(b, &f) // decodeManifest reports other faults
	switch {
	case f.Format != format:
	case f.Version > version:
		return fmt.Errorf("it has version %d of the format, and this bfsd reads up to %d: %w", f.Version, version, fsop.ErrTooOld)
	case f.Level > fsop.LevelNewest:
		return &fsop.LevelError{FeatureLevel: f.Level}
	}
	return nil
}

// decodeManifest accepts only the exact output of encode.
func decodeManifest(b []byte) (*Manifest, error) {
	var f manifestFile
	if err := toml.NewDecoder(bytes.NewReader(b)).DisallowUnknownFields().Decode(&f); err != nil {
		return nil, fmt.Errorf("reading the manifest: %w", err)
	}
	if f.Format != format {
		return nil, errors.New("reading the manifest: it is not that of a bfsd backup")
	}
	if f.Version < 1 || f.Version > version {
		return nil, fmt.Errorf("reading the manifest: version %d of the format; this bfsd reads versions 1 to %d", f.Version, version)
	}
	c, err := f.decode()
	if err != nil {
		return nil, err
	}
	m := &Manifest{
		Sequence: c.Sequence, Root: c.Root, Certificate: c.Certificate, Taken: f.Taken, Lost: f.Lost, Missing: f.Missing, Level: f.Level,
		chained: f.Chained || f.Version == versionChain,
	}
	if f.Version < version {
		m.oldVersion = f.Version
	}
	if f.Checkpoint != nil {
		if m.Checkpoint, err = f.Checkpoint.decode(); err != nil {
			return nil, err
		}
	}
	if m.old() { // releases 0.4 to 0.9 have another name for the command
		b = bytes.Replace(b, []byte("which bfsd import "), []byte("which bfsd backup restore "), 1)
	}
	if again, err := m.encode(); err != nil || !bytes.Equal(again, b) {
		return nil, errors.New("reading the manifest: it is not written as bfsd backup create writes it")
	}
	return m, nil
}
