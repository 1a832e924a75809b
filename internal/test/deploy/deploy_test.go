// Package deploy_test tests the manual and the files in deploy/, as far as possible without
// container engines and clusters.
package deploy_test

import (
	"archive/tar"
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"bfsd/internal/test/kit"
	"bfsd/internal/test/prereq"
	"bfsd/internal/test/testbin"
	"bfsd/internal/test/tier"
)

// The source tree and its shipped files, from the tests' working directory.
const (
	repoDir   = "../../../"
	deployDir = repoDir + "deploy/"
)

var (
	execStart = regexp.MustCompile(`(?m)^ExecStart=/usr/local/bin/bfsd (.*)$`)
	command   = regexp.MustCompile(`(?m)^ +command: \[(.*)\]$`)
)

// bfsd accepts the command lines in the units and the compose file: with a missing configuration it fails because of that (exit
// code 1), not because of wrong usage (2).
func TestCommandLinesAreUnderstood(t *testing.T) {
	var lines [][]string
	for _, name := range []string{"bfsd-replica@.service", "bfsd-gateway.service", "bfsd-mirror.service"} {
		for _, m := range execStart.FindAllStringSubmatch(kit.Read(t, deployDir+name), -1) {
			lines = append(lines, strings.Fields(strings.ReplaceAll(m[1], "%i", "2")))
		}
	}
	for _, m := range command.FindAllStringSubmatch(kit.Read(t, deployDir+"container/compose.yaml"), -1) {
		lines = append(lines, strings.Split(strings.ReplaceAll(m[1], `"`, ""), ", "))
	}
	if len(lines) != 8 {
		t.Fatalf("found %d command lines, want 3 in units and 5 in the compose file", len(lines))
	}
	understood(t, lines)
}

// The services on one machine are equally confined, and none can read another's key or memory.
func TestServicesAreApart(t *testing.T) {
	confined := regexp.MustCompile(`(?m)^(NoNewPrivileges|Protect\w+|Private\w+|TemporaryFileSystem|Restrict\w+|MemoryDeny\w+|SystemCall\w+)=.*$`)
	want := confined.FindAllString(kit.Read(t, deployDir+"bfsd-replica@.service"), -1)
	taken := map[string]bool{}
	for _, name := range []string{"bfsd-replica@.service", "bfsd-gateway.service", "bfsd-mirror.service"} {
		unit := kit.Read(t, deployDir+name)
		user := strings.TrimPrefix(regexp.MustCompile(`(?m)^User=.+$`).FindString(unit), "User=")
		if user == "" || taken[user] {
			t.Errorf("%s runs as %q, which is no user of its own", name, user)
		}
		taken[user] = true
		for _, script := range []string{"install", "package/postinst"} {
			if !regexp.MustCompile(`[= ]` + user + `[ ;]`).MatchString(kit.Read(t, deployDir+script)) {
				t.Errorf("%s makes no user %s", script, user)
			}
		}
		if got := confined.FindAllString(unit, -1); len(got) < 9 || !slices.Equal(got, want) {
			t.Errorf("%s is confined by %q, the replica by %q", name, got, want)
		}
	}
}

// systemd accepts the units.
func TestUnitsVerify(t *testing.T) {
	prereq.Program(t, "systemd-analyze")
	dir := t.TempDir()
	binary := filepath.Join(dir, "bfsd") // the unit's program need not be installed here
	if err := os.WriteFile(binary, []byte("#!/bin/sh\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	var units []string
	for _, name := range []string{"bfsd-replica@.service", "bfsd-gateway.service", "bfsd-mirror.service", "bfsd-shutdown.service", "mnt-bfsd.mount"} {
		unit := filepath.Join(dir, name)
		text := strings.ReplaceAll(kit.Read(t, deployDir+name), "/usr/local/bin/bfsd", binary)
		if err := os.WriteFile(unit, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		units = append(units, unit)
	}
	units[0] = strings.Replace(units[0], "@", "@2", 1) // an instance
	if err := os.Symlink("bfsd-replica@.service", units[0]); err != nil {
		t.Fatal(err)
	}
	out, err := exec.CommandContext(t.Context(), "systemd-analyze", append([]string{"verify", "--man=no"}, units...)...).CombinedOutput()
	var ours []string
	for line := range strings.Lines(string(out)) { // it also complains about the machine's own units
		if strings.Contains(line, dir) || strings.Contains(line, "bfsd") {
			ours = append(ours, line)
		}
	}
	if len(ours) > 0 {
		t.Errorf("systemd-analyze verify: %v\n%s", err, strings.Join(ours, ""))
	}
}

// The image contains the binary and a data directory that its user owns. Equal binaries give equal images, and the manifest
// matches the content.
func TestImage(t *testing.T) {
	tier.Long(t)
	prereq.Program(t, "jq")
	binary := testbin.Bfsd(t)
	var images [2][]byte
	for i := range images {
		file := filepath.Join(t.TempDir(), "image.tar")
		if out, err := exec.CommandContext(t.Context(), deployDir+"container/image", binary, file).CombinedOutput(); err != nil {
			t.Fatalf("making the image: %v\n%s", err, out)
		}
		images[i] = []byte(kit.Read(t, file))
	}
	if !bytes.Equal(images[0], images[1]) {
		t.Error("two images of one binary differ")
	}
	files := untar(t, images[0])
	var index, manifest struct {
		Manifests []struct{ Digest string }
		Layers    []struct {
			Digest string
			Size   int
		}
	}
	decode(t, files["index.json"].content, &index)
	blob := func(digest string) []byte {
		return files["blobs/sha256/"+strings.TrimPrefix(digest, "sha256:")].content
	}
	decode(t, blob(index.Manifests[0].Digest), &manifest)
	layer := blob(manifest.Layers[0].Digest)
	if len(layer) != manifest.Layers[0].Size {
		t.Fatalf("the layer has %d bytes, the manifest says %d", len(layer), manifest.Layers[0].Size)
	}
	root := untar(t, layer)
	if got := root["bfsd"]; !bytes.Equal(got.content, []byte(kit.Read(t, binary))) || got.header.Mode != 0o755 {
		t.Error("the layer does not hold the binary, executable")
	}
	if got := root["data/"].header; got == nil || got.Uid != 65532 || got.Mode != 0o700 {
		t.Errorf("/data in the layer is %+v, want a directory of user 65532, mode 0700", got)
	}
}

type entry struct {
	header  *tar.Header
	content []byte
}

func untar(t *testing.T, b []byte) map[string]entry {
	t.Helper()
	files := make(map[string]entry)
	for r := tar.NewReader(bytes.NewReader(b)); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			return files
		}
		kit.Must(t, err)
		content, err := io.ReadAll(r)
		kit.Must(t, err)
		files[h.Name] = entry{h, content}
	}
}

func decode(t *testing.T, b []byte, v any) {
	t.Helper()
	kit.Must(t, json.Unmarshal(b, v))
}
