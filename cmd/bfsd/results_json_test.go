package main

import (
	"encoding/json"
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"bfsd/internal/base/exit"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
)

func TestPutBackupAndResizePrintTheirResultsAsJSON(t *testing.T) {
	tier.Long(t)
	s, dir := harness.Local(t), t.TempDir()
	harness.StartUp(s, dir)
	t.Chdir(dir)
	s.Run("gateway", "add", "mover", "--squash", "none", "--config", dir+"/cluster.toml")
	kit.Write(t, "two/a", "one", 0o644)
	kit.Write(t, "two/b", "two", 0o644)
	kit.Write(t, "one/a", "another", 0o644)

	const put = "put --key gateway-103/key "
	for _, c := range []struct {
		line string
		code int
		want map[string]any // some of the fields
	}{
		{put + "two /to --dry-run", exit.OK, map[string]any{"inodes": 3.0, "copied": 3.0, "needed_inodes": 3.0}},
		{put + "two /to", exit.OK, map[string]any{"inodes": 3.0, "copied": 3.0, "written_bytes": 6.0, "problems": 0.0}},
		{put + "two /to --check", exit.OK, map[string]any{"inodes": 3.0, "equal": 3.0, "only_in_cluster": 0.0}},
		{put + "one /to --check", exit.Failure, map[string]any{"inodes": 2.0, "only_in_cluster": 1.0}},
		{put + "one /to --dry-run --delete", exit.OK, map[string]any{"deleted": 1.0}},
		{put + "one /to", exit.OK, map[string]any{"written_bytes": 7.0, "deleted": 0.0}},
		{put + "one /to --delete", exit.OK, map[string]any{"written_bytes": 0.0, "deleted": 1.0}},
		{put + "two /to --exclude b", exit.OK, map[string]any{"inodes": 2.0, "excluded": 1.0}},
		{"resize --max-bytes 96MiB --max-files 5000", exit.OK, map[string]any{"bytes_max": float64(96 << 20), "files_max": 5000.0, "files": 3.0}},
		{"backup create --output a.tar", exit.OK, map[string]any{"archive": "a.tar", "inodes": 3.0, "signed": true, "lost_bytes": 0.0}},
	} {
		code, out, errs := cliRun(t, append(strings.Fields(c.line), "--json")...)
		var got map[string]any
		err := json.Unmarshal([]byte(out), &got)
		if err != nil || code != c.code {
			t.Fatalf("bfsd %s exits with %d (%v): %s%s", c.line, code, err, out, errs)
		}
		for field, want := range c.want {
			if got[field] != want {
				t.Errorf("bfsd %s: %s is %v, want %v", c.line, field, got[field], want)
			}
		}
	}

	// Standard output has the archive alone.
	code, archive, errs := cliRun(t, "backup", "create", "--output", "-", "--json")
	if code != exit.OK {
		t.Fatal(errs)
	}
	var created, verified createdBackup
	kit.Must(t, json.Unmarshal([]byte(errs[max(strings.Index(errs, "{\n"), 0):]), &created))
	kit.Must(t, os.WriteFile("piped.tar", []byte(archive), 0o600))
	_, report, _ := cliRun(t, "backup", "verify", "piped.tar", "--json")
	kit.Must(t, json.Unmarshal([]byte(report), &verified))
	want := createdBackup{
		Archive: "-", ArchiveBytes: uint64(len(archive)), Signed: true,
		Inodes: verified.Inodes, Checkpoint: verified.Checkpoint, Root: verified.Root,
	}
	if diff := cmp.Diff(want, created); diff != "" {
		t.Errorf("the result (-the archive +printed):\n%s", diff)
	}
}
