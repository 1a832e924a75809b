package main

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"bfsd/internal/admin/bench/workload"
)

func TestTwinsChangePlaces(t *testing.T) {
	knfsd, err := findTarget(targetKnfsd)
	if err != nil {
		t.Fatal(err)
	}
	b := &benchmark{options: options{Old: "before"}, targets: []target{targets[0], knfsd}, faults: faults[:2]}
	for run, want := range map[int]string{
		1: "[bfs bfs@old bfs, crashed-backup bfs@old, crashed-backup knfsd]",
		2: "[bfs@old bfs bfs@old, crashed-backup bfs, crashed-backup knfsd]",
	} {
		if got := fmt.Sprint(b.round(run)); got != want {
			t.Errorf("round %d is %s, want %s", run, got, want)
		}
	}
}

// The machine gets slower from round to round, by far more than the versions differ.
func TestRunsAreComparedWithTheirTwins(t *testing.T) {
	var observations []observation
	for run := 1; run <= 8; run++ {
		old, current := observed("bfs@old", run != 3, float64(run), 0), observed("bfs", run != 4, 0.9*float64(run), 0)
		crashed := observed("bfs@old", true, 1000, 0)
		old.Run, current.Run, crashed.Run, crashed.Fault = run, run, run, "crashed-backup"
		observations = append(observations, crashed, old, current)
	}
	s := summary{Workload: workload.Andrew, Targets: summarize(observations, "")}
	var table strings.Builder
	if err := s.printAgainstOld(&table); err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(strings.TrimSpace(table.String()), "\n")
	rows := len(andrewPhases) + 2
	if !strings.Contains(lines[0], " 6 pairs") || strings.Count(table.String(), "×0.90 (0.90–0.90)") != rows || len(lines) != 3+rows {
		t.Errorf("want one table of 6 pairs, with ×0.90 in each row:\n%s", &table)
	}
}

// checkoutOf returns a checkout in which this code is all of cmd/bfsd.
func checkoutOf(t *testing.T, code string) string {
	t.Helper()
	checkout := t.TempDir()
	for name, text := range map[string]string{
		"go.mod":           "module bfsd\n",
		"cmd/bfsd/main.go": "package main\n\n" + code,
	} {
		name = filepath.Join(checkout, name)
		if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return checkout
}

func TestTheOldVersionIsBuiltFromItsCheckout(t *testing.T) {
	checkout := checkoutOf(t, `func main() { print("the old one") }`)
	b := &benchmark{options: options{Old: checkout, Bfsd: "given", Scratch: t.TempDir()}, targets: targets[:1], faults: faults[:1]}
	clean, err := b.build(t.Context(), os.Stderr)
	if err != nil {
		t.Fatal(err)
	}
	round := b.round(1)
	if out, err := exec.CommandContext(t.Context(), b.binaries[round[1].build()]).CombinedOutput(); err != nil || string(out) != "the old one" {
		t.Errorf("the twin's binary prints %q, %v", out, err)
	}
	if got := b.binaries[round[0].build()]; got != "given" {
		t.Errorf("the binary of this version is %q", got)
	}
	if err := clean(); err != nil {
		t.Error(err)
	}
	b.options.Old = t.TempDir()
	if _, err := b.build(t.Context(), io.Discard); err == nil || !strings.Contains(err.Error(), "--old") {
		t.Errorf("a directory without a checkout: %v", err)
	}
}
