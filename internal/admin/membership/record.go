package membership

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"bfsd/internal/base/atomicfile"
	"bfsd/internal/base/terminal"
	"bfsd/internal/cluster/clusterdir"
	"bfsd/replica/auth"
	"bfsd/replica/config"
	"bfsd/replica/wire"
)

// record is an unfinished change. It is stored before the first plan, and removed after the last
// message. The replicas cannot tell whether the operator has seen a change end, so without it a
// repeated shrink might shrink twice.
type record struct {
	Cluster auth.ClusterID `json:"cluster"`
	Command string         `json:"command"`
	From    uint64         `json:"from"`   // step i leads to epoch From+i+1
	Before  group          `json:"before"` // of epoch From; nil if it is not known
	Steps   []group        `json:"steps"`
	Done    int            `json:"done"`  // steps
	Homes   map[int]string `json:"homes"` // of the join keys made here, relative to cluster.toml
	Aside   map[int]string `json:"aside"` // of the old keys that made room for them, likewise
}

func recordPath(dir string) string { return filepath.Join(dir, "member-change.json") }

// loadRecord returns nil if there is none.
func loadRecord(dir string, cluster auth.ClusterID) (*record, error) {
	data, err := os.ReadFile(recordPath(dir))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	r := new(record)
	if json.Unmarshal(data, r) != nil || r.Cluster != cluster || r.Done < 0 || r.Done > len(r.Steps) {
		return nil, fmt.Errorf("%s describes no change of this cluster: remove it, and look at bfsd member list", terminal.Quote(recordPath(dir)))
	}
	return r, nil
}

// Prepared lists the newcomers of a directory's unfinished change that its cluster file lacks.
func Prepared(dir string, file *config.Cluster) (newcomers []Newcomer, err error) {
	r, err := loadRecord(dir, file.ID)
	if r == nil {
		return nil, err
	}
	for i, step := range r.Steps {
		if r.From+uint64(i) < file.Epoch.Number {
			continue
		}
		for _, id := range step.newcomers() {
			newcomers = append(newcomers, r.newcomer(dir, step, id))
		}
	}
	return newcomers, nil
}

func (r *record) newcomer(dir string, step group, id int) Newcomer {
	n := Newcomer{ID: id, Peer: step[id].Peer, Entry: step[id].Config(wire.ReplicaID(id))}
	if home, ok := r.Homes[id]; ok {
		n.Home = filepath.Join(dir, home)
	}
	return n
}

func (r *record) save(dir string) error {
	data, err := json.MarshalIndent(r, "", "  ")
	if err == nil {
		err = atomicfile.Replace(recordPath(dir), data, 0o644)
	}
	if err != nil {
		return fmt.Errorf("noting the change beside cluster.toml: %w", err)
	}
	return nil
}

// target is the epoch to which the current step leads.
func (r *record) target() uint64 { return r.From + uint64(r.Done) + 1 }

// previous is the group before the current step.
func (r *record) previous() group {
	if r.Done == 0 {
		return r.Before
	}
	return r.Steps[r.Done-1]
}

func (r *record) removeJoinKeys(dir string, steps ...group) error {
	for _, step := range steps {
		for _, id := range step.newcomers() {
			if home, ok := r.Homes[id]; ok {
				if err := clusterdir.RemoveJoinKey(filepath.Join(dir, home)); err != nil {
					return err
				}
			}
		}
	}
	return nil
}
