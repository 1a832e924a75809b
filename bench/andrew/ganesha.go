package main

import (
	"bytes"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"text/template"

	"bfsd/internal/test/kernelclient"
	"bfsd/internal/test/netns"
)

// ganeshaScript is the first process of a server's own process and mount namespaces, so that nothing outlives it and nothing
// of the machine's is touched: it starts rpcbind, which Ganesha insists on, and Ganesha.
//
//go:embed ganesha.sh
var ganeshaScript string

// ganeshaConfig is what Ganesha is told.
//
//go:embed ganesha.conf
var ganeshaConfig string

// memInodeBytes is the most that FSAL_MEM keeps of each file.
const memInodeBytes = 1 << 20

func missingGaneshaMem(o options) error {
	if o.largeFile() {
		return errors.New("nfs-ganesha's FSAL_MEM keeps the first MiB or two of a file and makes the rest up")
	}
	return missingGanesha("mem")
}

func missingGaneshaVFS(options) error { return missingGanesha("vfs") }

// missingGanesha names the packages that are missing for this file system abstraction layer (FSAL).
func missingGanesha(fsal string) error {
	if missing := netns.Missing(map[string]string{"ganesha.nfsd": "nfs-ganesha", "rpcbind": "rpcbind"}); len(missing) > 0 {
		return notInstalled(missing[0])
	}
	if !hasFSAL(fsal) {
		return notInstalled("nfs-ganesha-" + fsal)
	}
	return kernelclient.Available()
}

func hasFSAL(fsal string) bool {
	found, _ := filepath.Glob("/usr/lib/*/ganesha/libfsal" + fsal + ".so") // the pattern is valid
	return len(found) > 0
}

func notInstalled(debian string) error {
	return fmt.Errorf("the Debian package %s is not installed (make bench-deps installs it)", debian)
}

// startGanesha starts Ganesha with its own directory, which only the FSAL named VFS uses.
func startGanesha(ctx context.Context, _ *benchmark, s *server, t trial) error {
	s.export = filepath.Join(s.dir, "export")
	if err := os.Mkdir(s.export, 0o755); err != nil {
		return fmt.Errorf("make a directory for Ganesha to export: %w", err)
	}
	return runGanesha(ctx, s, strings.ToUpper(strings.TrimPrefix(s.name, "ganesha-")), t.target.version, "")
}

// runGanesha serves s.export. The script backend, unless empty, runs first, with env added to its
// environment.
func runGanesha(ctx context.Context, s *server, fsal string, version int, backend string, env ...string) (err error) {
	s.mountPort = s.port + 1
	config := filepath.Join(s.dir, "ganesha.conf")
	if err := writeGaneshaConfig(config, s, fsal, version); err != nil {
		return err
	}
	cmd := s.Command(context.WithoutCancel(ctx), "sh", "-euc", ganeshaScript, "ganesha", config, backend)
	cmd.Env = append(os.Environ(), env...)
	cmd.SysProcAttr.Cloneflags |= syscall.CLONE_NEWNS | syscall.CLONE_NEWPID | syscall.CLONE_NEWUTS
	cmd.SysProcAttr.Pdeathsig = syscall.SIGKILL // the death of its first process ends the whole process namespace
	s.process, err = s.Start(s.name, cmd)
	return err
}

func writeGaneshaConfig(file string, s *server, fsal string, version int) error {
	var text bytes.Buffer
	err := template.Must(template.New("").Parse(ganeshaConfig)).Execute(&text, map[string]any{
		"Host": s.host, "Port": s.port, "MountPort": s.mountPort, "Export": s.export, "FSAL": fsal, "InodeBytes": memInodeBytes, "Version": version,
	})
	if err = errors.Join(err, os.WriteFile(file, text.Bytes(), 0o666)); err != nil {
		return fmt.Errorf("write Ganesha's configuration: %w", err)
	}
	return nil
}
