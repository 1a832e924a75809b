package clusterdir

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"bfsd/internal/base/atomicfile"
	"bfsd/replica/wire"
)

// upFile has the number of the replica that bfsd up runs in a directory. Without it, a join key is
// meant for another machine.
const upFile = "run-here"

// HandToUp has bfsd up run a newcomer, now or at its next start. home has the join key, and is
// replica-I or joining*/replica-I beside cluster.toml.
func HandToUp(home string, id wire.ReplicaID) error {
	if err := atomicfile.Replace(filepath.Join(home, upFile), fmt.Appendln(nil, uint32(id)), 0o644); err != nil {
		return fmt.Errorf("handing replica %d to bfsd up: %w", id, err)
	}
	return nil
}

// Home is a replica's directory beside cluster.toml.
type Home struct {
	ID     wire.ReplicaID
	Dir    string
	Handed bool // by HandToUp
}

// Homes lists the replicas' directories; cluster.toml is in dir. After a replacement, several have
// the same number.
func Homes(dir string) (homes []Home) {
	for _, home := range subdirectories(dir) {
		number := strings.TrimPrefix(filepath.Base(home), "replica-")
		text, err := os.ReadFile(filepath.Join(home, upFile))
		handed := err == nil
		if handed {
			number = strings.TrimSpace(string(text))
		}
		if id, err := strconv.ParseUint(number, 10, 32); err == nil {
			homes = append(homes, Home{wire.ReplicaID(id), home, handed})
		}
	}
	return homes
}
