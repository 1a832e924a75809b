package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
)

// varying matches the parts of an output that depend on the run or the machine.
var varying = regexp.MustCompile(strings.Join([]string{
	`127[.\d]+(:\d+)?`,
	`--dir \S+`,
	`view \d+, primary \d`,
	`of [\d.]+ \w+ used`,
	`of [\d,]+ files\n`,
	`(\d+ +){5}[0-9a-f]{16}`, // the columns from PID to ROOT
	`[\d.]+ \w+, sync [\d.]+ ms`,
}, "|"))

func withoutVarying(output string) string {
	return regexp.MustCompile(` +`).ReplaceAllString(varying.ReplaceAllString(output, "*"), " ")
}

// awaitSample types a command in a cluster's directory until the replicas have settled, and it prints
// its sample in docs/monitoring.md. A line "…" there stands for any lines.
func awaitSample(t *testing.T, dir, command string) {
	t.Helper()
	sample := withoutVarying(kit.Sample(t, "../../docs/monitoring.md", "bfsd "+command))
	want := regexp.MustCompile("^" + strings.ReplaceAll(regexp.QuoteMeta(sample), "…\n", `(.*\n)*`))
	t.Run("the manual's sample of "+command, func(t *testing.T) {
		t.Chdir(dir)
		var out string
		harness.Await(t, "the output in docs/monitoring.md", func() bool {
			_, out, _ = cliRun(t, command, "--timeout", "1m")
			return want.MatchString(withoutVarying(out))
		}, func() string { return out })
	})
}

// checkSampleOfPut copies a small tree into the cluster of a directory.
func checkSampleOfPut(t *testing.T, dir string) {
	t.Helper()
	const flags = "put --key key --exclude .snapshot"
	want := kit.Sample(t, "../../docs/moving.md", "./bfsd "+flags+" /home /home")
	t.Run("the manual's sample of put", func(t *testing.T) {
		t.Chdir(dir)
		cliOK(t, "gateway", "add", "mover", "--squash", "none")
		kit.Must(t, os.Rename("gateway-103/key", "key"))
		home := t.TempDir()
		for i := range 40 {
			kit.Write(t, filepath.Join(home, "ann", fmt.Sprint(i)), strings.Repeat("text", 8<<10), 0o644)
		}
		if got := cliOK(t, append(strings.Fields(flags), home, "/home")...); got != want {
			t.Errorf("docs/moving.md lacks this output:\n%s", got)
		}
	})
}
