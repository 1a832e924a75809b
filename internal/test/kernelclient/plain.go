package kernelclient

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"strings"
	"sync"
	"testing"
)

// plain is this program without the race detector, whose shadow memory and system calls overload user-mode Linux. All networks share one build.
// The copy in memory outlives the scratch directory of the network that made it.
var plain struct {
	sync.Mutex
	program []byte
}

func (n *Network) plainAgent() string { return filepath.Join(n.scratch, "plain-agent") }

// buildPlainAgent makes the program at path, unless it exists.
func buildPlainAgent(ctx context.Context, path string) error {
	plain.Lock()
	defer plain.Unlock()
	if _, err := os.Stat(path); err == nil {
		return nil
	}
	if plain.program != nil {
		if err := os.WriteFile(path+".new", plain.program, 0o700); err != nil {
			return err
		}
		return os.Rename(path+".new", path) // whole or not there
	}
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return errors.New("cannot rebuild this program for the guest without the race detector: its package path is unknown")
	}
	args := []string{"build", "-o", path, info.Path}
	if testing.Testing() { // the path of a command's tests is that of the command
		args = []string{"test", "-c", "-o", path, strings.TrimSuffix(info.Path, ".test")}
	}
	build := exec.CommandContext(ctx, "go", args...)
	build.Env = append(os.Environ(), "CGO_ENABLED=0") // like make build, whose compiled packages it shares
	if out, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("build %s for the guest without the race detector: %w: %s", info.Path, err, bytes.TrimSpace(out))
	}
	var err error
	plain.program, err = os.ReadFile(path)
	return err
}
