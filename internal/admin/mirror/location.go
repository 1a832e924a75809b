package mirror

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"os"
	"path/filepath"

	"bfsd/internal/base/syscalls"
	"bfsd/internal/base/terminal"
)

// locate returns a digest that differs between a mirror and its copy. A copy of the files has
// another directory of nodes. A copy of the whole disk is at another path or on another machine.
//
// The digest must seldom change otherwise, because each change uses up a pair of slots. So it leaves
// out the host name and the device number, which change with each container and each USB port.
func (m *Mirror) locate() (string, error) {
	path, err := filepath.Abs(m.log.dir)
	if err != nil {
		return "", err
	}
	resolved, err := filepath.EvalSymlinks(path)
	if err == nil { // it fails for a path through /proc into another mount namespace
		path = resolved
	}
	birth, _, err := syscalls.Birth(path)
	if err != nil {
		return "", fmt.Errorf("looking at %s: %w", terminal.Quote(path), err)
	}
	machine, _ := os.ReadFile("/etc/machine-id") // not every system has one
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %q %d", machine, path, birth))
	return hex.EncodeToString(sum[:16]), nil
}
