package main

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"bfsd/fsstate"
	"bfsd/internal/admin/bench/workload"
	"bfsd/internal/test/kernelclient"
	"bfsd/internal/test/kernelclient/kerneltest"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/prereq"
	"bfsd/internal/test/testbin"
	"bfsd/internal/test/tier"
	"bfsd/nfs"
)

func serveLocal(t *testing.T, l net.Listener) *endpoint {
	t.Helper()
	backend := nfs.NewLocal(fsstate.New(fsstate.Config{}), time.Now)
	s := nfs.NewServer(backend, nfs.Config{Log: slog.New(slog.NewTextHandler(io.Discard, nil))})
	ended := make(chan error, 1)
	go func() { ended <- s.Serve(l) }()
	t.Cleanup(func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
		if err := <-ended; !errors.Is(err, nfs.ErrServerClosed) {
			t.Error(err)
		}
	})
	address, err := netip.ParseAddrPort(l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	return &endpoint{
		launcher: localLauncher(), host: address.Addr().String(), port: int(address.Port()), mountPort: int(address.Port()), export: "/",
	}
}

func TestMain(m *testing.M) {
	if os.Args[0] == programName {
		main()
		return
	}
	kernelclient.Agent(guestHandlers())
	os.Exit(m.Run())
}

// checkSession runs and verifies the workload in a session, and checks the counters.
func checkSession(t *testing.T, s session, w workload.Spec) {
	t.Helper()
	var seen []workload.Phase
	m, err := s.Run(t.Context(), w, func(m workload.Mark) {
		if m.Point == workload.PhaseDone {
			seen = append(seen, m.Phase)
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	if !slices.Equal(seen, w.Phases) {
		t.Errorf("told of phases %v, want %v", seen, w.Phases)
	}
	if m.RPCs == nil || *m.RPCs == 0 {
		t.Fatalf("no calls were counted: %+v", m)
	}
	var sum uint64
	for _, n := range m.PhaseRPCs {
		sum += n
	}
	if sum != *m.RPCs {
		t.Errorf("%d calls in all, %d in the phases", *m.RPCs, sum)
	}
	v, err := s.Verify(t.Context(), w)
	if err != nil {
		t.Fatal(err)
	}
	if want, size := filesLeft(t, w); v.Files != len(want) || v.Bytes < size {
		t.Errorf("verified %d files of %d bytes, want %d files of at least %d", v.Files, v.Bytes, len(want), size)
	}
}

// filesLeft returns the files that a run leaves in a local directory, and their total size.
func filesLeft(t *testing.T, w workload.Spec) (names []string, size int64) {
	t.Helper()
	root := t.TempDir()
	if _, err := workload.Run(t.Context(), workload.NewOSFS(""), root, w, func(workload.Mark) {}); err != nil {
		t.Fatal(err)
	}
	err := filepath.Walk(root, func(name string, info os.FileInfo, err error) error {
		if err == nil && !info.IsDir() {
			names, size = append(names, strings.TrimPrefix(name, root)), size+info.Size()
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return names, size
}

// eachWorkload returns a small instance of every workload.
func eachWorkload(t *testing.T) []workload.Spec {
	t.Helper()
	var list []workload.Spec
	for _, name := range []string{workload.Andrew, workload.Postmark, workload.Sequential} {
		o := options{Workload: name, Seed: 7, Scale: tier.Stretch(1, 2), Compiler: "auto"}
		w, err := newWorkload(t.Context(), o, workload.Spec{Name: name}.Kind().Names())
		if err != nil {
			t.Fatal(err)
		}
		list = append(list, w)
	}
	return list
}

func TestLibraryClient(t *testing.T) {
	for _, w := range eachWorkload(t) {
		t.Run(w.Name, func(t *testing.T) {
			l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			s := &librarySession{serveLocal(t, l), runDir}
			checkSession(t, s, w)

			fs, err := newNFSFS(t.Context(), s.endpoint)
			if err != nil {
				t.Fatal(err)
			}
			defer fs.client.Close()
			names, _ := filesLeft(t, w)
			victim := "/" + runDir + names[len(names)/2]
			if err := fs.WriteFile(victim, []byte("something else")); err != nil {
				t.Fatal(err)
			}
			if _, err := s.Verify(t.Context(), w); err == nil || !strings.Contains(err.Error(), victim) {
				t.Errorf("verification of a changed file: %v", err)
			}
		})
	}
}

func TestKernelClient(t *testing.T) {
	tier.Long(t)
	network := kerneltest.Network(t)
	list := eachWorkload(t)
	k, err := newKernelClient(t.Context(), network, (&options{MemoryMiB: 512}).guestOptions(), list[0])
	if err != nil {
		t.Fatal(err)
	}
	for _, w := range list {
		t.Run(w.Name, func(t *testing.T) {
			l, err := network.Listen(t.Context(), kernelclient.Address+":0")
			if err != nil {
				t.Fatal(err)
			}
			s, err := newKernelSession(t.Context(), k, serveLocal(t, l), runDir, 3, 0)
			if err != nil {
				t.Fatal(err)
			}
			checkSession(t, s, w)
			kit.Must(t, s.Close(t.Context()))
		})
	}
}

// shellProgram writes a shell script that replaces bfsd.
func shellProgram(t *testing.T, text string) string {
	t.Helper()
	return kit.Write(t, filepath.Join(t.TempDir(), "bfsd"), "#!/bin/sh\n"+text, 0o700)
}

func TestServerThatFailsIsReportedWithItsOutput(t *testing.T) {
	b := &benchmark{
		options:  options{Replicas: 4, Durability: "memory", Scratch: t.TempDir()},
		binaries: map[build]string{{}: shellProgram(t, "echo \"arguments $*\"; echo port is taken >&2; exit 3\n")},
	}
	for target, arguments := range map[string]string{
		targetBFS:   "--replicas 4 --durability memory",
		targetPlain: "plain --nfs 127.",
		targetGoNFS: "--frontend go-nfs",
	} {
		found, err := findTarget(target)
		if err != nil {
			t.Fatal(err)
		}
		_, err = b.startServer(t.Context(), localLauncher(), trial{target: found, fault: faults[0]})
		if err == nil {
			t.Fatalf("%s: a server that failed was taken for started", target)
		}
		for _, want := range []string{arguments, "port is taken", "exit status 3"} {
			if !strings.Contains(err.Error(), want) {
				t.Errorf("%s: the error lacks %q: %v", target, want, err)
			}
		}
	}
	if left, err := os.ReadDir(b.options.Scratch); err != nil || len(left) > 0 {
		t.Errorf("left in the scratch directory: %v, %v", left, err)
	}
}

func TestServerIsStoppedByContextAndSignal(t *testing.T) {
	b := &benchmark{options: options{Scratch: t.TempDir()}, binaries: map[build]string{{}: shellProgram(t, "trap 'exit 0' TERM\nwhile :; do sleep 0.05; done\n")}}
	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	// The script never listens; the end of the context must end both the wait and the server.
	if _, err := b.startServer(ctx, localLauncher(), trial{target: targets[1], fault: faults[0]}); err == nil || !strings.Contains(err.Error(), "does not answer") {
		t.Errorf("got %v", err)
	}
}

func TestBenchmarkOfAPath(t *testing.T) {
	dir, out := t.TempDir(), t.TempDir()
	null, err := os.OpenFile(os.DevNull, os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer null.Close()
	o := options{
		Workload: workload.Andrew, Targets: []string{"path:" + dir}, Client: clientKernel, Runs: 2, Scale: 1, Durability: "memory", Replicas: 4,
		Phases: []string{"makedir", "copy", "scandir"}, Out: out, MemoryMiB: 128, Timeout: time.Minute,
	}
	var table strings.Builder
	if err := runBenchmark(t.Context(), o, &table, null); err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(table.String(), "ScanDir") || strings.Contains(table.String(), "Make  ") {
		t.Errorf("the table:\n%s", &table)
	}
	for _, name := range []string{"observations.jsonl", "summary.json"} {
		if info, err := os.Stat(filepath.Join(out, name)); err != nil || info.Size() == 0 {
			t.Errorf("%s: %v", name, err)
		}
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("left in the directory: %v, %v", left, err)
	}
}

func TestAllServersServeTwoMachinesAndANeighbour(t *testing.T) {
	tier.Long(t)
	bfsd := testbin.Bfsd(t)
	null, err := os.OpenFile(os.DevNull, os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer null.Close()
	for _, client := range []string{clientLibrary, clientKernel} {
		t.Run(client, func(t *testing.T) {
			names := tier.Stretch([]string{targetBFS, targetPlain, targetGoNFS, targetGaneshaMem, targetGaneshaVFS, targetKnfsd}, targetNames())
			if client == clientKernel {
				tier.Hours(t) // other tests mount bfs and knfsd
				prereq.Kernel(t, kernelclient.Available())
			}
			out := t.TempDir()
			o := options{ // in memory, like the baseline
				Workload: workload.Andrew, Targets: names, Client: client, Quick: true, Durability: "memory", Replicas: 4,
				Phases: []string{"MakeDir", "Copy", "ScanDir", "ReadAll", "Make"}, Compiler: "auto", Out: out, Bfsd: bfsd,
				Scratch: t.TempDir(), MemoryMiB: 512, Timeout: 5 * time.Minute,
				Machines: []int{2}, Neighbour: true, Probe: 200 * time.Millisecond,
			}
			var table strings.Builder
			if err := runBenchmark(t.Context(), o, &table, null); err != nil {
				text, _ := os.ReadFile(filepath.Join(out, "observations.jsonl"))
				t.Fatalf("%v\n%s", err, text)
			}
			var s summary
			text, err := os.ReadFile(filepath.Join(out, "summary.json"))
			if err == nil {
				err = json.Unmarshal(text, &s)
			}
			chosen, left, chooseErr := o.choose() // other servers are skipped if they are not installed
			if err != nil || chooseErr != nil || len(s.Targets) != len(chosen) || len(s.Skipped) != len(left) || s.Baseline != targetPlain {
				t.Fatalf("summary %s: %v, %v", text, err, chooseErr)
			}
			for i, target := range s.Targets {
				if target.Target != chosen[i].name || target.Failed != 0 || target.Total.Ratio == nil || target.RPCs == nil || len(target.Phases) != len(andrewPhases) {
					t.Errorf("summary of %s: %+v", chosen[i].name, target)
				}
				if target.Machines != 2 || target.Probe == nil {
					t.Errorf("%s ran on %d machines, and its neighbour measured %v", target.Target, target.Machines, target.Probe)
				}
			}
			if left, err := os.ReadDir(o.Scratch); err != nil || len(left) > 0 {
				t.Errorf("left in the scratch directory: %v, %v", left, err)
			}
		})
	}
}

func TestTargetsThatAreNotInstalledAreSkippedByName(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	o := options{Workload: workload.Andrew, Targets: targetNames()}
	chosen, left, err := o.choose()
	if err != nil || len(chosen) != 3 || len(left) != len(targets)-3 {
		t.Fatalf("%d chosen, left out %v, %v", len(chosen), left, err)
	}
	for _, s := range left {
		if !strings.Contains(s.Reason, "(make bench-") {
			t.Errorf("%s is left out since %q, without a word on how to install it", s.Target, s.Reason)
		}
	}
	var table strings.Builder
	if err := (&summary{Skipped: left}).print(&table); err != nil || !strings.Contains(table.String(), "knfsd-ext4: skipped, the Debian package nfs-kernel-server is not installed") {
		t.Errorf("the table says (%v):\n%s", err, &table)
	}
	o.Targets = o.Targets[3:]
	if _, _, err := o.choose(); err == nil || !strings.Contains(err.Error(), "ganesha-vfs") {
		t.Errorf("nothing to run: %v", err)
	}
	o = options{Workload: workload.Sequential, Targets: []string{targetPlain, targetGaneshaMem}}
	if _, left, err := o.choose(); err != nil || len(left) != 1 || !strings.Contains(left[0].Reason, "MiB") {
		t.Errorf("a file that is too large: %v, %v", left, err)
	}
}

func TestFailedRunFailsTheBenchmark(t *testing.T) {
	null, err := os.OpenFile(os.DevNull, os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer null.Close()
	out := t.TempDir()
	o := options{
		Workload: workload.Andrew, Targets: []string{targetPlain}, Client: clientLibrary, Runs: 1, Scale: 1, Durability: "memory", Replicas: 4,
		Phases: []string{"MakeDir"}, Out: out, MemoryMiB: 128, Timeout: time.Minute, Bfsd: shellProgram(t, "exit 1\n"),
	}
	if err := runBenchmark(t.Context(), o, io.Discard, null); !errors.Is(err, errRunsFailed) {
		t.Errorf("got %v", err)
	}
	text, err := os.ReadFile(filepath.Join(out, "observations.jsonl"))
	if err != nil || !strings.Contains(string(text), `"verified":false`) || !strings.Contains(string(text), `"error":"start plain`) {
		t.Errorf("observation %s, %v", text, err)
	}
}

func TestFlags(t *testing.T) {
	good := options{Workload: workload.Andrew, Targets: []string{"bfs", "plain", "go-nfs"}, Client: clientKernel, Runs: 5, Scale: 10, Replicas: 7, Phases: []string{"Copy", "makedir"}, MemoryMiB: 1024, Timeout: time.Minute}
	if phases, err := good.check(); err != nil || !slices.Equal(phases, []workload.Phase{workload.PhaseMakeDir, workload.PhaseCopy}) {
		t.Errorf("phases %v, %v", phases, err)
	}
	quick := good
	quick.Quick = true
	if _, err := quick.check(); err != nil || quick.Runs != 1 || quick.Scale != 1 {
		t.Errorf("--quick: %d runs at scale %d, %v", quick.Runs, quick.Scale, err)
	}
	for want, change := range map[string]func(o *options){
		"no target is called \"nfs\"": func(o *options) { o.Targets = []string{"nfs"} },
		"is not a directory":          func(o *options) { o.Targets = []string{"path:/no/such/dir"} },
		"names plain twice":           func(o *options) { o.Targets = []string{"plain", "bfs", "plain"} },
		"names no target":             func(o *options) { o.Targets = nil },
		"is a mount already":          func(o *options) { o.Targets, o.Client = []string{"path:/tmp"}, clientLibrary },
		"needs --client kernel":       func(o *options) { o.Workload, o.Client = workload.LargeCopy, clientLibrary },
		"loses its files":             func(o *options) { o.Workload, o.Durability = workload.Cold, durabilityDisk },
		"has NFS version 3 only":      func(o *options) { o.Targets, o.Client = []string{"bfs@4.2"}, clientLibrary },
		"is not among the targets":    func(o *options) { o.Baseline = "knfsd" },
		"--flush must be":             func(o *options) { o.Flush = -1 },
		"needs --durability disk":     func(o *options) { o.Flush = 1 },
		"is no tmpfs":                 func(o *options) { o.Flush, o.Durability, o.Scratch = 1, durabilityDisk, "/proc" },
		"between 1 and 4":             func(o *options) { o.Machines = []int{1, 5} },
		"32 with --client library":    func(o *options) { o.Machines, o.Client = []int{33}, clientLibrary },
		"--machines must be":          func(o *options) { o.Machines = []int{0} },
		"names 2 twice":               func(o *options) { o.Machines = []int{2, 2} },
		"one number":                  func(o *options) { o.Machines, o.Faults = []int{1, 2}, []string{"all"} },
		"only this machine":           func(o *options) { o.Machines, o.Targets = []int{2}, []string{"path:/tmp"} },
		"--mount needs":               func(o *options) { o.Client, o.Mount = clientLibrary, []string{"noac"} },
		"needs a prober":              func(o *options) { o.Neighbour = true },
		"--old: ":                     func(o *options) { o.Old = "/no/such/program" },
		"must name a checkout":        func(o *options) { o.Old, o.Faults = "/bin/sh", []string{slowPrimary} },
		"--max-loss must be":          func(o *options) { o.MaxLoss = -1 },
		"--max-loss needs --old":      func(o *options) { o.MaxLoss = 10 },
		"a target that runs bfsd":     func(o *options) { o.MaxLoss, o.Old, o.Targets = 10, ".", []string{targetCeph} },
		"at least 6 pairs":            func(o *options) { o.MaxLoss, o.Old = 10, "." },
		"everyday needs --client":     func(o *options) { o.Workload, o.Client = workload.Everyday, clientLibrary },
		"writers needs --client":      func(o *options) { o.Workload, o.Client = workload.Writers, clientLibrary },
		"--vm-cpus needs":             func(o *options) { o.VMCPUs, o.Client = 2, clientLibrary },
		"--vm-cpus must be":           func(o *options) { o.VMCPUs = -1 },
		"--max-growth must be":        func(o *options) { o.MaxGrowth = -1 },
		"--max-growth needs --old":    func(o *options) { o.MaxGrowth = 5 },
		"and the target bfs":          func(o *options) { o.MaxGrowth, o.Old, o.Targets = 5, ".", []string{targetPlain} },
		"one machine's work alone":    func(o *options) { o.MaxGrowth, o.Old, o.Targets, o.Prober = 5, ".", []string{targetBFS}, true },
		"--runs":                      func(o *options) { o.Runs = 0 },
		"--scale":                     func(o *options) { o.Scale = 10000 },
		"--replicas":                  func(o *options) { o.Replicas = 5 },
		"--memory":                    func(o *options) { o.MemoryMiB = 1 },
		"--timeout":                   func(o *options) { o.Timeout = 0 },
		"is called link":              func(o *options) { o.Phases = []string{"link"} },
		"no phase of the workload":    func(o *options) { o.Workload, o.Phases = workload.Sequential, []string{"Copy"} },
		"no workload is called x":     func(o *options) { o.Workload = "x" },
	} {
		o := good
		change(&o)
		if _, err := o.check(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("want an error with %q, got %v", want, err)
		}
	}
}
