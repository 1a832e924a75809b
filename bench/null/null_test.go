package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/alecthomas/kong"

	"bfsd/bench/internal/launch"
	"bfsd/bench/internal/switches"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/netns"
	"bfsd/internal/test/prereq"
	"bfsd/internal/test/tier"
	"bfsd/replica/config"
)

// TestMain lets the test binary act as the processes of a measurement.
func TestMain(m *testing.M) {
	if os.Getenv(roleVariable) != "" {
		main()
		os.Exit(0)
	}
	if os.Getenv("GORACE") == "" {
		os.Setenv("GORACE", "atexit_sleep_ms=0") // else each of the many processes takes a second to end
	}
	os.Exit(m.Run())
}

// flags parses a command line.
func flags(t testing.TB, args ...string) options {
	t.Helper()
	var o options
	parser, err := kong.New(&o, helpVariables)
	kit.Must(t, err)
	if _, err := parser.Parse(args); err != nil {
		t.Fatal(err)
	}
	return o
}

// A short run of everything but the outage, with real processes, writes readable files. All of it is verified, and no
// file names a directory of this machine.
func TestAMeasurementWritesWhatItFound(t *testing.T) {
	tier.Long(t)
	out, scratch := t.TempDir(), t.TempDir()
	o := flags(t,
		"--parts", "groups,switches,checkpoint", "--ops", "0/0,4k/4k", "--clients", "1,3", "--replicas", "4", "--switches", "macs,everything",
		"--switch-ops", "20k/0", "--intervals", "16,64", "--state", "1", "--runs", "2", "--duration", "10ms", "--warmup", "2ms",
		"--out", out, "--scratch", scratch)
	var tables bytes.Buffer
	if err := runBenchmark(t.Context(), o, &tables, discard(t)); err != nil {
		lines, _ := os.ReadFile(filepath.Join(out, "observations.jsonl"))
		t.Fatalf("%v\n%s", err, lines)
	}
	text, err := os.ReadFile(filepath.Join(out, "observations.jsonl"))
	kit.Must(t, err)
	parts := map[string]int{}
	for line := range bytes.Lines(text) {
		var ob observation
		if err := json.Unmarshal(line, &ob); err != nil {
			t.Fatal(err)
		}
		parts[ob.Part]++
		if !ob.Verified || ob.Error != "" || ob.Latency.P50 <= 0 || ob.Latency.P999 < ob.Latency.P50 {
			t.Errorf("an observation without a result: %s", line)
		}
		if ob.Target != targetEcho && (ob.Operations == 0 || ob.Throughput <= 0 || ob.CPUPerOp <= 0 || ob.LongestPause <= 0 || ob.Calls < ob.Operations) {
			t.Errorf("a measurement without a figure: %s", line)
		}
	}
	// 2 runs of: the echo; 2 operations × 2 modes × 2 numbers of clients on 2 targets; 1 × 1 × 2 with all on and 2 others;
	// 2 intervals × 2.
	if want := map[string]int{"": 2, partGroups: 32, partSwitches: 12, partCheckpoint: 8}; fmt.Sprint(parts) != fmt.Sprint(want) {
		t.Errorf("observations of each part: %v, want %v", parts, want)
	}
	summaryText, err := os.ReadFile(filepath.Join(out, "summary.json"))
	kit.Must(t, err)
	var s summary
	if err := json.Unmarshal(summaryText, &s); err != nil {
		t.Fatal(err)
	}
	if len(s.Entries) != 26 || s.Echo == nil || len(s.Costs) != 1 {
		t.Errorf("the summary has %d entries, echo %v, costs %v; want 26, one, one", len(s.Entries), s.Echo, s.Costs)
	}
	for _, e := range s.Entries {
		isBase := e.Target == targetPlain || e.Part == partSwitches && e.Off == "" || e.Part == partCheckpoint && e.Interval == 64
		if e.Runs != 2 || e.Failed != 0 || e.P50 == nil || e.Throughput == nil || (e.P50.Ratio == nil) != isBase {
			t.Errorf("entry %+v: %d runs, %d failed, p50 %+v; a baseline: %v", e.key, e.Runs, e.Failed, e.P50, isBase)
		}
	}
	for _, want := range []string{"| 0/0 read-write | 1 |", "| unreplicated | n = 4 |", "| MACs, not signatures | ", "| everything | ", "**Checkpoints**", "TCP echo", "| ours: 0/0 |"} {
		if !strings.Contains(tables.String(), want) {
			t.Errorf("the tables lack %q:\n%s", want, &tables)
		}
	}
	for name, content := range map[string][]byte{"observations.jsonl": text, "summary.json": summaryText, "tables.md": tables.Bytes()} {
		for _, dir := range []string{out, scratch, os.TempDir()} {
			if bytes.Contains(content, []byte(dir)) {
				t.Errorf("%s names %s", name, dir)
			}
		}
	}
	if left, err := os.ReadDir(scratch); err != nil || len(left) != 0 {
		t.Errorf("left behind: %v (%v)", left, err)
	}
}

// discard is a file that discards everything.
func discard(t *testing.T) *os.File {
	t.Helper()
	f, err := os.OpenFile(os.DevNull, os.O_WRONLY, 0)
	kit.Must(t, err)
	t.Cleanup(func() { f.Close() })
	return f
}

func TestAKilledPrimaryIsAPauseAndNotAFailure(t *testing.T) {
	tier.Long(t) // the kill must fall into a measurement of two real seconds
	g := start(t, setting{replicas: 4, durability: config.Memory, gateways: 2})
	var o observation
	if err := g.measure(t.Context(), &measurement{mode: modeOrdered, clients: 4, kill: true, duration: 2 * time.Second}, &o); err != nil {
		t.Fatal(err)
	}
	tunables := config.DefaultTunables()
	if want := tunables.ViewChangeTimeout().Seconds(); o.ViewChangeTimeout != want {
		t.Errorf("the view-change timeout is recorded as %g s, want %g", o.ViewChangeTimeout, want)
	}
	least := tunables.ViewChangeTimeout() / 10 // for so long the others hope that it returns
	if pause := time.Duration(o.LongestPause * 1e9); !o.Verified || pause < least {
		t.Errorf("with the primary killed the longest pause was %v, verified %v; nobody replaces it before %v", pause, o.Verified, least)
	}
	all, err := g.statuses(t.Context())
	if err != nil || len(all) != 3 || all[0].View == 0 {
		t.Errorf("afterwards: %+v, %v; want three replicas in a later view", all, err)
	}
}

func start(t *testing.T, s setting) *group {
	t.Helper()
	g, scratch := &group{setting: s}, t.TempDir()
	t.Cleanup(func() {
		if err := g.stop(); err != nil {
			t.Error(err)
		}
	})
	kit.Must(t, g.start(t.Context(), scratch))
	return g
}

// If a group dies during a measurement, that is reported at once, and the rest of the plan continues.
func TestAMeasurementThatFailsIsRecordedAsSuch(t *testing.T) {
	g := start(t, setting{durability: config.Memory, gateways: 1})
	killed := time.AfterFunc(50*time.Millisecond, func() { _ = syscall.Kill(g.pids[0], syscall.SIGKILL) }) // unannounced to the measurement
	defer killed.Stop()
	begun := time.Now()
	var o observation
	err := g.measure(t.Context(), &measurement{mode: modeOrdered, clients: 1, duration: time.Minute}, &o)
	if err == nil || !strings.Contains(err.Error(), "the unreplicated server has ended") || o.Verified {
		t.Fatalf("without a server: verified %v, %v; want an error", o.Verified, err)
	}
	_ = g.Stop() // it reports the death again
	took := time.Since(begun)
	t.Run("at once", func(t *testing.T) {
		tier.Long(t) // a limit on real time
		if took > callTimeout {
			t.Errorf("the death was reported after %v, perhaps only by a call's timeout", took)
		}
	})
	entries, _ := summarize([]observation{{key: key{Part: partGroups, Target: targetPlain}, Run: 1, Error: err.Error()}})
	if len(entries) != 1 || entries[0].Failed != 1 || entries[0].P50 != nil {
		t.Errorf("summarized as %+v", entries)
	}
}

func TestARoleThatCannotStartSaysWhy(t *testing.T) {
	var g group
	c, err := g.spawn(t.Context(), "a role", launch.Local)
	kit.Must(t, err)
	for _, method := range []string{"Serve", "Connect"} {
		err := call(t.Context(), c, method, Spec{Config: filepath.Join(t.TempDir(), "none.toml")}, nil)
		if err == nil || !strings.Contains(err.Error(), "none.toml") {
			t.Errorf("%s without a cluster file: %v", method, err)
		}
	}
	kit.Must(t, g.stop())
}

func TestFlagsThatCannotBeCarriedOutAreRefused(t *testing.T) {
	for want, args := range map[string][]string{
		"no part":               {"--parts", "groups,hope"},
		"twice":                 {"--parts", "groups,groups"},
		"macs twice":            {"--parts", "switches", "--switches", "macs,macs"},
		"no switch":             {"--parts", "switches", "--switches", "macs,luck"},
		"want ARGUMENT/RES":     {"--ops", "4k"},
		"not a number of bytes": {"--ops", "4k/2m"},
		"-1":                    {"--ops=-1/0"},
		"3f+1":                  {"--replicas", "5"},
		"--clients 65":          {"--clients", "65"},
		"--gateways must":       {"--gateways", "0"},
		"--runs":                {"--runs", "0"},
		"--duration":            {"--duration", "0s"},
		"--latency must":        {"--latency", "1s"},
		"--outage":              {"--outage", "100ms"},
		"--intervals 4":         {"--intervals", "4"},
		"--state":               {"--state", "0"},
	} {
		o := flags(t, args...)
		if _, err := o.plan(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: %v, want an error with %q", args, err, want)
		}
	}
	o := flags(t)
	steps, err := o.plan()
	kit.Must(t, err)
	if len(steps) != 4+10+3+6 {
		t.Errorf("the default plan has %d groups: want 4 for groups, 10 for switches, 3 for view-change, 6 for checkpoint", len(steps))
	}
}

// The paper's §5.1 counts message delays. A busy machine only adds to them.
func TestAnOperationTakesItsMessageDelays(t *testing.T) {
	tier.Long(t)
	prereq.Kernel(t, netns.Available())
	const delay = 20 * time.Millisecond
	for _, test := range []struct {
		replicas int
		off      switches.Off
		mode     string
		delays   float64
	}{
		{0, "", modeOrdered, 2},
		{4, "", modeOrdered, 4},
		{4, "tentative+piggyback", modeOrdered, 5},
		{4, switches.ReadOnly, modeReadOnly, 4},
	} {
		t.Run(fmt.Sprint(test), func(t *testing.T) {
			g := start(t, setting{replicas: test.replicas, off: test.off, durability: config.Memory, gateways: 1, latency: delay})
			var o observation
			kit.Must(t, g.measure(t.Context(), &measurement{mode: test.mode, clients: 1, duration: 10 * delay}, &o))
			got := o.Latency.P50 / delay.Seconds()
			t.Logf("%.2f delays", got)
			if got < test.delays {
				t.Errorf("want %.0f delays at least", test.delays)
			}
		})
	}
}
