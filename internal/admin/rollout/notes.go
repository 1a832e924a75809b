package rollout

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"bfsd/internal/base/atomicfile"
)

// notes are the file deploy.json beside cluster.toml. They record no progress: each run asks the hosts.
type notes struct {
	User    string           `json:"user,omitempty"`
	Members map[string]*note `json:"members"`
	// Last is the digest of the last run's cluster.toml, which a script may have copied to further hosts.
	Last string `json:"last,omitempty"`
}

type note struct {
	Host string `json:"host,omitempty"` // as the user has named it
	// Files has the digest of the cluster.toml that the last run meant to install and, until that has
	// succeeded, of the one that it found there.
	Files []string `json:"files,omitempty"`
}

func notesPath(dir string) string { return filepath.Join(dir, "deploy.json") }

func loadNotes(dir string) (n notes, err error) {
	data, err := os.ReadFile(notesPath(dir))
	if errors.Is(err, fs.ErrNotExist) {
		return n, nil
	}
	if err != nil {
		return n, err
	}
	if err := json.Unmarshal(data, &n); err != nil {
		return n, fmt.Errorf("reading %s: %w; delete it, and name the hosts again", notesPath(dir), err)
	}
	return n, nil
}

// of returns a member's note, and adds an empty one if there is none.
func (n *notes) of(member string) *note {
	if n.Members == nil {
		n.Members = map[string]*note{}
	}
	if n.Members[member] == nil {
		n.Members[member] = new(note)
	}
	return n.Members[member]
}

func (n *notes) encode() []byte {
	data, _ := json.MarshalIndent(n, "", "  ") // it has only strings
	return append(data, '\n')
}

func (d *deployment) saveNotes(ctx context.Context) {
	d.notesChanged = false
	data := d.notes.encode()
	d.writeDir(ctx, "saving deploy.json", func() error { return d.world.writeNotes(data) })
}

func (d *machines) writeNotes(data []byte) error { return writeNotes(d.dir, data) }

func writeNotes(dir string, data []byte) error {
	return atomicfile.Replace(notesPath(dir), data, 0o644)
}
