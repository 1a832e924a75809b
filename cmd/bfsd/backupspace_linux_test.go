package main

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"bfsd/internal/base/exit"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/prereq"
	"bfsd/internal/test/tier"
)

// smallDisk mounts a file system of so many MiB.
func smallDisk(t *testing.T, mib int) (dir string) {
	t.Helper()
	prereq.Root(t)
	dir = t.TempDir()
	if err := unix.Mount("small", dir, "tmpfs", 0, fmt.Sprintf("size=%dm", mib)); err != nil {
		prereq.Skip(t, "a privileged container", err)
	}
	t.Cleanup(func() { kit.Must(t, unix.Unmount(dir, unix.MNT_DETACH)) })
	return dir
}

// spaceFiles is the size of the files in the tests of temporary space.
const spaceFiles = 40 << 20

// clusterWith starts a cluster that has one file.
func clusterWith(t *testing.T, data []byte) (up *harness.Server, clusterFile string) {
	t.Helper()
	s, dir := harness.Local(t), t.TempDir()
	harness.InitFrequent(t, dir)
	up, addr := harness.StartUp(s, dir)
	root, c := harness.MountLibrary(t, addr)
	_, err := c.WriteFile(t.Context(), root, "file", data, 0o644)
	kit.Must(t, err)
	s.AwaitEqualRoots(dir)
	return up, filepath.Join(dir, "cluster.toml")
}

// quietly runs a command that must succeed without a warning, and returns its standard output.
func quietly(t *testing.T, args ...string) (out string) {
	t.Helper()
	code, out, errs := cliRun(t, args...)
	if code != exit.OK || strings.Contains(errs, "WARNING") {
		t.Fatalf("bfsd %s exits with %d: %s", strings.Join(args, " "), code, errs)
	}
	return out
}

func TestABackupWithoutTemporarySpaceFailsAtOnceAndItsAdviceWorks(t *testing.T) {
	tier.Long(t)
	small, roomy := smallDisk(t, 20), t.TempDir()
	data := make([]byte, spaceFiles)
	_, _ = rand.NewChaCha8([32]byte{1}).Read(data)
	up, conf := clusterWith(t, data)
	create := func(more ...string) []string { return append([]string{"backup", "create", "--config", conf}, more...) }

	t.Setenv("TMPDIR", small)
	for output, advice := range map[string]string{"-": "TMPDIR", small + "/a.tar": "another --output", small + "/a.tar.zst": "another --output"} {
		code, out, errs := cliRun(t, create("--output", output)...)
		for _, want := range []string{small, "needs about", advice, "add --mirror DIR", "add --stopped I"} {
			if code != exit.Failure || out != "" || !strings.Contains(errs, want) {
				t.Fatalf("--output %s: exit code %d, %d bytes, and no %q in: %s", output, code, len(out), want, errs)
			}
		}
	}
	// The copy shrinks while the archive grows, so the size of the files is needed only once.
	whole := smallDisk(t, spaceFiles>>20*5/4) + "/a.tar"
	quietly(t, create("--output", whole)...)
	want := contents(t, whole)
	same := func(how, archive string) {
		t.Helper()
		if !bytes.Equal(contents(t, kit.Write(t, roomy+"/piped.tar", archive, 0o600)), want) {
			t.Errorf("%s: other files", how)
		}
	}
	t.Setenv("TMPDIR", roomy)
	same("another TMPDIR", quietly(t, create("--output", "-")...))

	// The other ways, and the checks, need no $TMPDIR at all.
	t.Setenv("TMPDIR", roomy+"/none")
	quietly(t, "mirror", "--config", conf, "--dir", roomy+"/mirror")
	up.Stop()
	for _, source := range [][]string{{"--mirror", roomy + "/mirror"}, {"--stopped", "1"}} {
		same(source[0], quietly(t, create(append(source, "--output", "-")...)...))
		quietly(t, create(append(source, "--force", "--output", roomy+"/a.tar.zst")...)...)
		quietly(t, "backup", "verify", roomy+"/a.tar.zst", "--no-trust")
	}
	quietly(t, "backup", "verify", whole, "--trust", conf)

	restore := func(archive, dir string) []string {
		return []string{"backup", "restore", archive, "--no-trust", "--dir", dir + "/new", "--hosts", harness.HostsHere()}
	}
	for _, archive := range []string{whole, roomy + "/a.tar.zst", roomy + "/mirror"} {
		code, _, errs := cliRun(t, restore(archive, smallDisk(t, 20))...)
		if code != exit.Failure || !strings.Contains(errs, "genesis takes the space of all files") {
			t.Errorf("restoring %s onto a small disk exits with %d: %s", archive, code, errs)
		}
	}
	t.Setenv("TMPDIR", roomy)
	quietly(t, restore(roomy+"/a.tar.zst", smallDisk(t, spaceFiles>>20*5/4))...)
}

func TestFilesThatCompressNeedLittleTemporarySpace(t *testing.T) {
	tier.Long(t)
	small, roomy := smallDisk(t, 20), t.TempDir()
	var data []byte
	for line := 0; len(data) < spaceFiles; line++ {
		data = fmt.Appendf(data, "line %d of a log, in which nothing of interest has happened\n", line)
	}
	up, conf := clusterWith(t, data)
	create := func(more ...string) []string { return append([]string{"backup", "create", "--config", conf}, more...) }
	t.Setenv("TMPDIR", small)
	if !strings.Contains(quietly(t, create("--output", "-")...), string(data)) {
		t.Error("the archive lacks the file")
	}
	quietly(t, create("--output", small+"/running.tar.zst")...)
	quietly(t, "backup", "verify", small+"/running.tar.zst", "--trust", conf)

	quietly(t, "mirror", "--config", conf, "--dir", roomy+"/mirror")
	up.Stop()
	quietly(t, create("--mirror", roomy+"/mirror", "--output", small+"/mirror.tar.zst")...)
	quietly(t, create("--stopped", "1", "--output", small+"/stopped.tar.gz")...)
}

func TestSnapshotsNeedTheStatedTemporarySpace(t *testing.T) {
	tier.Long(t)
	const mib = spaceFiles >> 20
	small, once, twice, roomy := smallDisk(t, mib/2), smallDisk(t, mib*5/4), smallDisk(t, mib*9/4), t.TempDir()
	data := make([]byte, spaceFiles)
	_, _ = rand.NewChaCha8([32]byte{1}).Read(data)
	s, dir := harness.Local(t), t.TempDir()
	harness.InitFrequent(t, dir)
	_, addr := harness.StartUp(s, dir)
	root, c := harness.MountLibrary(t, addr)
	conf := filepath.Join(dir, "cluster.toml")
	_, err := c.WriteFile(t.Context(), root, "file", data, 0o644)
	kit.Must(t, err)
	quietly(t, "snapshot", "create", "noon", "--config", conf)
	_, err = c.Remove(t.Context(), root, "file")
	kit.Must(t, err)
	quietly(t, "mirror", "--config", conf, "--dir", roomy+"/mirror")
	quietly(t, "backup", "create", "--config", conf, "--mirror", roomy+"/mirror", "--output", roomy+"/a.tar.zst")

	create := []string{"backup", "create", "--config", conf, "--snapshot", "noon", "--output", "-"}
	for _, tt := range []struct {
		args         []string
		says, enough string
	}{
		{create, "copies only the snapshot's files", twice},
		{append(create, "--mirror", roomy+"/mirror"), "TMPDIR", once},
		{[]string{"backup", "verify", roomy + "/a.tar.zst", "--trust", conf}, "TMPDIR", once},
	} {
		t.Setenv("TMPDIR", small)
		code, out, errs := cliRun(t, tt.args...)
		if code != exit.Failure || out != "" || !strings.Contains(errs, tt.says) {
			t.Errorf("%v: exit code %d, %d bytes, and no %q in: %s", tt.args, code, len(out), tt.says, errs)
		}
		t.Setenv("TMPDIR", tt.enough)
		quietly(t, tt.args...)
	}
}
