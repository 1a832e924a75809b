package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
)

// homeDir holds the work of a team's machines. For bfs it is an export of its own: a gateway has
// less to find out about a file while only the root is exported, which would flatter its cache.
const homeDir = "home"

// team reports whether the trial has --machines or --neighbour.
func (t trial) team() bool { return t.machines > 0 || t.neighbour }

// workDir is the directory of a machine, from 0, below the mount point.
func (t trial) workDir(machine int) string {
	name := runDir
	if machine > 0 {
		name = fmt.Sprint(runDir, machine+1)
	}
	if t.team() {
		return path.Join(homeDir, name)
	}
	return name
}

// makeHome makes homeDir. The root stays exported, so that clients mount all servers alike.
func (s *server) makeHome(ctx context.Context) error {
	fs, err := newNFSFS(ctx, &s.endpoint)
	if err != nil {
		return err
	}
	err = errors.Join(fs.Mkdir("/"+homeDir), fs.client.Close())
	if err != nil || s.name != targetBFS {
		return err
	}
	policy, err := s.Bfsd(ctx, "export-policy", "show", "--config", s.Config()).Output()
	if err != nil {
		return fmt.Errorf("bfsd export-policy show: %w", err)
	}
	policy = fmt.Appendf(policy, "\n[[export]]\npath = %q\n", "/"+homeDir)
	file := filepath.Join(s.dir, "policy.toml")
	if err := os.WriteFile(file, policy, 0o600); err != nil {
		return err
	}
	return s.Run(ctx, "export-policy", "set", "--config", s.Config(), file)
}
