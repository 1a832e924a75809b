package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"bfsd/internal/admin/bench/workload"
	"bfsd/internal/test/kernelclient"
	"bfsd/internal/test/prereq"
	"bfsd/internal/test/testbin"
	"bfsd/internal/test/tier"
)

// The race detector would report the shared string if both runs executed at once.
func TestRunsTakeTurnsUntilOneEnds(t *testing.T) {
	for steps, want := range map[[2]int]string{{0, 0}: "AB", {2, 2}: "ababAB", {3, 1}: "abaBaA", {0, 2}: "AbbB", {1, 3}: "abAbbB"} {
		var got string
		run := func(name string, steps int) func(*turns) {
			return func(turns *turns) {
				for range steps {
					got += name
					turns.pass()
				}
				got += strings.ToUpper(name)
			}
		}
		if inTurns(run("a", steps[0]), run("b", steps[1])); got != want {
			t.Errorf("runs of %v steps executed as %s, want %s", steps, got, want)
		}
	}
}

// checkoutThatRuns returns a checkout whose bfsd becomes a given program. A real one links slowly.
func checkoutThatRuns(t *testing.T, program string) string {
	t.Helper()
	return checkoutOf(t, fmt.Sprintf(`import ("os"; "syscall"); func main() { panic(syscall.Exec(%q, os.Args, os.Environ())) }`, program))
}

func TestTwinsAreBothMeasuredAndVerified(t *testing.T) {
	tier.Long(t)
	null, err := os.OpenFile(os.DevNull, os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer null.Close()
	for _, client := range []string{clientLibrary, clientKernel} {
		t.Run(client, func(t *testing.T) {
			if client == clientKernel {
				tier.Hours(t)
				prereq.Kernel(t, kernelclient.Available())
			}
			o := options{
				Workload: workload.Postmark, Targets: []string{targetPlain}, Client: client, Runs: 2, Scale: 1, Warm: 1, Durability: "memory", Replicas: 4,
				Bfsd: testbin.Bfsd(t), Old: checkoutThatRuns(t, testbin.Bfsd(t)), Out: t.TempDir(), Scratch: t.TempDir(), MemoryMiB: 256, Timeout: 5 * time.Minute,
			}
			var table strings.Builder
			if err := runBenchmark(t.Context(), o, &table, null); err != nil {
				t.Fatalf("%v\n%s", err, &table)
			}
			var s summary
			text, err := os.ReadFile(filepath.Join(o.Out, "summary.json"))
			if err == nil {
				err = json.Unmarshal(text, &s)
			}
			if err != nil || len(s.Targets) != 2 || s.Targets[1].Target != "plain@old" {
				t.Fatalf("summary %s: %v", text, err)
			}
			if total := s.Targets[0].AgainstOld[timeTotal]; total == nil || total.Pairs != 2 {
				t.Errorf("want two pairs in\n%s", &table)
			}
		})
	}
}
