package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"bfsd/bench/internal/launch"
	"bfsd/bench/internal/switches"
	"bfsd/internal/admin/bench/workload"
	"bfsd/internal/test/kernelclient"
)

// options are the flags.
type options struct {
	Workload   string        `help:"The workload: andrew, the Andrew benchmark; postmark, a mail server's many small files, after PostMark; sequential, a large file that is written, then read without the client's caches; cp, a copy of such a file within the mount; cold, find, ls -l, grep -r and rm -r on aged files after a restart; everyday, jobs such as tar, git commit, a large file, random pages and locks; sqlite, inserts and queries, each in a transaction of its own; writers, copies of plain and sparse files, qemu-img, pieces in random order and direct writes. Default: ${default}." enum:"andrew,postmark,sequential,cp,cold,everyday,sqlite,writers" default:"andrew"`
	Targets    []string      `help:"Servers to measure, in this order, interleaved: ${targets}. Missing ones are skipped. Default: ${default}." default:"bfs,plain,go-nfs" placeholder:"LIST"`
	Baseline   string        `help:"The target to which the others are compared. Default: plain, or else the last one." placeholder:"TARGET"`
	Auto       bool          `help:"Replace --targets, --client and --durability by the comparison that is closest to what users get, of those that can run here, and print a short table. This is make andrew."`
	Client     string        `help:"kernel: a Linux NFS mount, with its caches, in user-mode Linux if this machine's kernel has no NFS client (needs root). library: an NFSv3 client in this process without caches, so every step is a call." enum:"kernel,library" default:"kernel"`
	Mount      []string      `help:"Further options for the kernel client's mounts of servers, such as lookupcache=positive." placeholder:"OPTIONS"`
	VMCPUs     int           `name:"vm-cpus" help:"Run the kernel client in a virtual machine with Linux 6.12 or later and N CPUs. With two it sends calls out of order, as real clients do. It needs QEMU and the kernel that make deps unpacks." placeholder:"N"`
	Runs       int           `help:"Repetitions of each target (${default})." default:"5" placeholder:"N"`
	Scale      int           `help:"Size (${default}). Of andrew: copies of the source tree, some 70 files and 283 KB each; Andrew100 and Andrew500 of the paper are scales 100 and 500. Of postmark: 50 files and 100 transactions. Of sequential and cp: 16 MiB. Of cold: 100 files for each phase. Of everyday: 20 files and 10 MiB. Of sqlite: 4 inserts and 10 queries. Of writers: 8 MiB for each job, or 256 small writes." default:"10" placeholder:"N"`
	Warm       int           `help:"Run the workload that many times before the measurement (${default}), and remove its files. A new process pays for its memory when it first uses it, in a virtual machine a multiple of a real one's price." default:"0" placeholder:"N"`
	Durability string        `help:"Durability of bfs's acknowledged writes: memory (in the memory of a quorum), os (written, survives kill -9 of all), disk (synced, survives a power cut of all). Other targets have a fixed durability." enum:"memory,os,disk" default:"memory"`
	Replicas   int           `help:"Replicas of bfs, 3f+1 (${default})." default:"4" placeholder:"N"`
	Switches   []string      `help:"Also measure bfs with optimisations switched off, once for each entry: ${switches}. read_only is closest to the paper's BFS strict, and following to its BFS r/o lookup." placeholder:"LIST"`
	Faults     []string      `help:"Faults of bfs during the workload, out of ${faults}, or all; other targets run without. With any fault but none, a prober writes during every run. Default: ${default}." default:"none" placeholder:"LIST"`
	Slow       time.Duration `help:"Delay of the Byzantine primaries' proposals in slow-primary (${default}); 0: four fifths of the view-change timeout." default:"20ms"`
	Probe      time.Duration `help:"Interval between the prober's writes (${default}); 0: no prober." default:"20ms"`
	Prober     bool          `help:"Run the prober also without faults."`
	Neighbour  bool          `help:"Run the prober, also without faults, on a machine of its own: with bfs it has its own gateway. That machine also creates files in /home, above the work, and lists the work."`
	Machines   []int         `help:"Run the workload on N machines at once, each in its own directory below /home and, with bfs, through its own gateway: up to 4 with the kernel client, 32 with the library client. A list such as 1,2,4 measures each number. Times are the machines' mean, calls their sum. Default: 1." placeholder:"N"`
	Latency    time.Duration `help:"Time that a packet takes longer from one host of --network to another, such as 100us: links on one machine are faster than real cards and switches." placeholder:"TIME"`
	Network    string        `help:"Put each replica, and the servers without replicas, on a host of its own behind a link of this rate, such as 1gbit; the gateway shares the client's host. It needs root and tc. Default: all on one machine." placeholder:"RATE"`
	Flush      time.Duration `help:"Give each server a modelled disk of its own: its files are in memory, and each sync takes this time, such as 1ms. It needs --durability disk. Default: all share the real disk." placeholder:"TIME"`
	Phases     []string      `help:"Phases to measure; required earlier ones run unmeasured. Of andrew: MakeDir, Copy, ScanDir, ReadAll, Make. Of postmark: Create, Transactions, Delete. Of sequential: Write, Read. Of cold: Find, Ls, Grep, Rm. Of everyday: Untar, ListTree, ReadTree, CopyTree, GitCommit, RemoveTree, WriteLarge, RandomReads, ReadLarge, CopyLarge, WarmReads, RandomWrites, Appends, Locks. Of sqlite: Inserts, Queries. Of writers: PlainCopy, SparseCopy, Convert, Pieces, DirectLarge, Direct1, Direct4, Direct32. Default: all." placeholder:"LIST"`
	Compiler   string        `help:"The compiler for Make: auto is the first found of tcc, gcc, cc, go. gcc forks twice per file, which is slow in user-mode Linux." enum:"auto,tcc,gcc,cc,go" default:"auto"`
	Seed       uint64        `help:"Seed of the source tree." default:"1"`
	Out        string        `help:"Where to write observations.jsonl (one line per run) and summary.json. Old ones there are replaced. Default: ${default}." default:"observations/andrew" placeholder:"DIR"`
	Quick      bool          `help:"Make one run at scale 1, as a test."`
	Keep       bool          `help:"Keep the clusters' directories, and the files under path:DIR."`
	Bfsd       string        `help:"A bfsd binary to measure, instead of building cmd/bfsd." placeholder:"FILE"`
	Old        string        `help:"A checkout of another version of bfsd, or its program. Each run of bfs, plain and go-nfs gets a twin of that version, and a table compares the two." placeholder:"PATH" type:"path"`
	MaxLoss    int           `help:"Fail if a phase takes more than this percentage longer than with --old, in elapsed or processor time, beyond the noise. It needs 6 runs or more. Default: no limit." placeholder:"PERCENT"`
	MaxGrowth  int           `help:"Fail if the gateway's sent bytes, requests, retransmissions or resident memory in a phase are more than this percentage higher than with --old. Default: no limit." placeholder:"PERCENT"`
	Scratch    string        `help:"Where to make the clusters' directories, and so the disk that durability disk measures. Default: the system's temporary directory, or /dev/shm with --flush." placeholder:"DIR"`
	MemoryMiB  int           `name:"memory" help:"Memory of a client in user-mode Linux or a virtual machine, its cache included, in MiB (${default})." default:"1024" placeholder:"MIB"`
	Timeout    time.Duration `help:"Longest time one run may take, servers' start and verification included." default:"20m"`

	fallback string // why --auto does not measure the defaults
}

const description = `Runs the Andrew benchmark, or another workload, on NFS servers and compares them.

Each run has a fresh server and ends with a verification: all files are read again without the client's caches and compared with what was written; a difference makes the exit status 1. Figures are medians of interleaved runs and ratios to the baseline inside one invocation; do not compare across machines or invocations.

With the kernel client, the phase Make of andrew runs a compiler on the mount. With the library client, it reads all sources and writes objects that were compiled beforehand: only file-system work.`

func main() {
	kernelclient.Agent(guestHandlers()) // never returns in the kernel client
	var o options
	kong.Parse(&o, kong.Name("andrew"), kong.Description(description), kong.Vars{"faults": strings.Join(faultNames(), ", "), "targets": targetHelp(), "switches": switches.Help})
	launch.Main("andrew", func(ctx context.Context) error { return runBenchmark(ctx, o, os.Stdout, os.Stderr) })
}

// check rejects flags that cannot be run, and returns the phases.
func (o *options) check() ([]workload.Phase, error) {
	if o.Quick {
		o.Runs, o.Scale = 1, 1
	}
	if o.Auto {
		o.chooseAuto()
	}
	const scaleMax, runsMax, cpusMax = 9999, 1000, 64
	switch {
	case len(o.Targets) == 0:
		return nil, errors.New("--targets names no target")
	case o.Baseline != "" && !slices.Contains(o.Targets, o.Baseline):
		return nil, fmt.Errorf("--baseline %s is not among the targets: %s", o.Baseline, strings.Join(o.Targets, ", "))
	case slices.Contains([]string{workload.LargeCopy, workload.Cold, workload.Everyday, workload.SQLite, workload.Writers}, o.Workload) && o.Client != clientKernel:
		return nil, fmt.Errorf("the workload %s needs --client kernel", o.Workload)
	case o.Workload == workload.Cold && o.Warm > 0:
		return nil, errors.New("the workload cold cannot run with --warm")
	case len(o.Mount) > 0 && (o.Client != clientKernel || slices.ContainsFunc(o.Targets, isPath)):
		return nil, errors.New("--mount needs --client kernel, and cannot change the mount of a path")
	case o.VMCPUs != 0 && (o.Client != clientKernel || slices.ContainsFunc(o.Targets, isPath)):
		return nil, errors.New("--vm-cpus needs --client kernel, and cannot change the client of a path")
	case o.VMCPUs < 0 || o.VMCPUs > cpusMax:
		return nil, fmt.Errorf("--vm-cpus must be between 1 and %d", cpusMax)
	case o.Runs < 1 || o.Runs > runsMax:
		return nil, fmt.Errorf("--runs must be between 1 and %d", runsMax)
	case o.Scale < 1 || o.Scale > scaleMax:
		return nil, fmt.Errorf("--scale must be between 1 and %d", scaleMax)
	case o.Replicas < 4 || o.Replicas%3 != 1:
		return nil, fmt.Errorf("--replicas must be 3f+1 with f at least 1 (4, 7, 10, ...), not %d", o.Replicas)
	case o.Warm < 0 || o.Warm > runsMax:
		return nil, fmt.Errorf("--warm must be between 0 and %d", runsMax)
	case o.MemoryMiB < 128:
		return nil, errors.New("--memory must be at least 128")
	case o.Timeout <= 0:
		return nil, errors.New("--timeout must be positive")
	case o.Slow < 0 || o.Slow > time.Minute || o.Probe < 0 || o.Probe > time.Minute:
		return nil, errors.New("--slow and --probe must be between 0 and a minute")
	}
	for i, target := range o.Targets {
		t, err := findTarget(target)
		if err != nil {
			return nil, err
		}
		if t.version == 4 && o.Client != clientKernel {
			return nil, fmt.Errorf("target %s: the library client has NFS version 3 only", target)
		}
		if o.Workload == workload.Cold && t.promises(*o) != durabilityDisk {
			return nil, fmt.Errorf("target %s loses its files or keeps its caches in a restart: the workload cold needs knfsd-ext4, or bfs with --durability disk", target)
		}
		if slices.Contains(o.Targets[:i], target) {
			return nil, fmt.Errorf("--targets names %s twice", target)
		}
		if isPath(target) && o.Warm > 0 {
			return nil, fmt.Errorf("target %s is no server of this benchmark, so --warm cannot prepare it", target)
		}
		if isPath(target) && o.Client != clientKernel {
			return nil, fmt.Errorf("target %s is a mount already, and is measured with --client kernel", target)
		}
	}
	if err := errors.Join(o.checkNetwork(), o.checkFlush(), o.checkMachines(), o.checkOld(), o.checkMaxLoss(), o.checkMaxGrowth(), o.checkSwitches()); err != nil {
		return nil, err
	}
	kind, err := workload.KindOf(o.Workload)
	if err != nil {
		return nil, err
	}
	phases, err := kind.Choose(o.Phases)
	if err != nil {
		return nil, err
	}
	chosen, err := chooseFaults(o.Faults)
	if err != nil {
		return nil, err
	}
	for _, f := range chosen {
		if w := (workload.Spec{Name: o.Workload, Phases: phases}); f.strike != nil && !w.Needs(kind.Struck) {
			return nil, fmt.Errorf("fault %s strikes in the phase %s, which --phases leaves out", f.name, kind.Struck)
		}
	}
	return phases, nil
}
