package main

import (
	"path/filepath"
	"strings"
	"testing"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
	"bfsd/nfs/nfs3"
)

func TestOperatorsSetAndSeeAWriteOnceExport(t *testing.T) {
	tier.Check(t)
	s, dir := harness.Local(t), t.TempDir()
	s.Init(dir)
	_, addr := harness.StartUp(s, dir)
	root, c := s.MountLibrary(addr)
	once, err := c.Mkdir(t.Context(), root, "once", nfs3.Sattr{})
	kit.Must(t, err)
	_, err = c.Mkdir(t.Context(), once.Object, "sub", nfs3.Sattr{})
	kit.Must(t, err)
	run := func(code int, want string, args ...string) string {
		t.Helper()
		got, out, errs := cliRun(t, append(args, "--config", filepath.Join(dir, "cluster.toml"))...)
		if (code >= 0 && got != code) || !strings.Contains(out+errs, want) {
			t.Fatalf("%s exits with %d, want %d and %q:\n%s%s", args, got, code, want, out, errs)
		}
		return out
	}
	set := func(code int, want, policy string, more ...string) {
		t.Helper()
		file := kit.Write(t, filepath.Join(t.TempDir(), "policy.toml"), policy, 0o600)
		run(code, want, append([]string{"export-policy", "set", file}, more...)...)
	}
	const fields = "seal_after = '1h'\nkeep = '2557d'\n"
	const protected = "/once is write-once: a file is sealed 1h after its last change, and kept for 2557d"

	set(0, protected, run(0, "", "export-policy", "show")+"[[export]]\npath = '/once'\n"+fields)
	run(0, "/once is write-once and has no quota", "export-policy", "show")
	run(0, `"keep_seconds": 220924800`, "export-policy", "show", "--json")
	harness.Await(t, "the replicas to report the export", func() bool { return s.Status(dir).Files().WriteOnceDirs == 1 }, nil)
	s.AwaitEqualRoots(dir)
	run(-1, "no quota limits 1 write-once export", "doctor")
	run(0, "", "quota", "set", "--export", "/once", "--max-bytes", "10MiB", "--max-files", "100")
	if _, _, errs := s.ExportPolicy(dir, "show"); errs != "" {
		t.Errorf("with a quota: %s", errs)
	}

	_, err = c.Create(t.Context(), once.Object, "record", nfs3.Guarded, nfs3.Sattr{})
	kit.Must(t, err)
	run(0, "", "snapshot", "create", "s")
	run(1, "/once is write-once, so no restore may change it", "snapshot", "restore", "s", "/once/record")
	run(0, "", "export-policy", "allow", "--front-end", "replica-0", "--nfs-clients", "192.0.2.1", "--export", "/once/sub")
	shown := run(0, protected, "export-policy", "show")
	if n := strings.Count(shown, fields); n != strings.Count(shown, "path = '/once") || n < 2 {
		t.Fatalf("an export below has lost the fields:\n%s", shown)
	}
	_, err = c.Create(t.Context(), root, "outside", nfs3.Guarded, nfs3.Sattr{})
	kit.Must(t, err)
	set(1, "/ cannot become write-once", strings.ReplaceAll(shown, "path = '/'\n", "path = '/'\n"+fields))
	lifted := strings.ReplaceAll(shown, fields, "")
	set(1, "change and remove the sealed files in /once", lifted)
	set(0, "", lifted, "--force")
	shown = run(0, "", "export-policy", "show")
	set(0, "seals after 5s", strings.ReplaceAll(shown, "path = '/once'\n", "path = '/once'\nseal_after = '5s'\nkeep = '1d'\n"))
	run(0, "/once/sub is an exception", "export-policy", "show")
}
