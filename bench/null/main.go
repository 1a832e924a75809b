package main

import (
	"context"
	"os"
	"time"

	"github.com/alecthomas/kong"

	"bfsd/bench/internal/launch"
	"bfsd/bench/internal/switches"
)

// options are the flags.
type options struct {
	Parts      []string      `help:"Parts to measure: groups (several sizes, and the unreplicated server), switches (each optimisation off, compared with all on), view-change (the primary is killed), checkpoint (several intervals, with little and much state). Default: ${default}." default:"groups,switches,view-change,checkpoint" placeholder:"LIST"`
	Ops        []string      `help:"Operations of groups: bytes of argument and of result. Default: ${default}." default:"0/0,4k/0,0/4k" placeholder:"LIST"`
	Modes      []string      `help:"rw: ordered operations. ro: read-only ones." enum:"rw,ro" default:"rw,ro" placeholder:"LIST"`
	Clients    []int         `help:"Numbers of concurrent clients, each with one call at a time. switches, view-change and checkpoint use the smallest and the largest. Default: ${default}." default:"1,5,20" placeholder:"LIST"`
	Replicas   []int         `help:"Sizes of groups, 3f+1. switches and checkpoint use the first. Default: ${default}." default:"4,7,10" placeholder:"LIST"`
	Switches   []string      `help:"Optimisations to switch off, once for each entry: ${switches}. Default: ${default}." default:"all" placeholder:"LIST"`
	SwitchOps  []string      `help:"Operations of switches; those with an argument only as rw. Default: ${default}." default:"0/0,0/4k,64k/0" placeholder:"LIST"`
	Intervals  []int         `help:"Batches between checkpoints, for checkpoint; the last is the baseline. Default: ${default}." default:"32,128,512" placeholder:"LIST"`
	StateMiB   []int64       `name:"state" help:"MiB of files in the state, for checkpoint. Default: ${default}." default:"16,256" placeholder:"LIST"`
	Runs       int           `help:"Repetitions of everything, interleaved (${default})." default:"5" placeholder:"N"`
	Duration   time.Duration `help:"Duration of one measurement (${default})." default:"500ms" placeholder:"D"`
	Outage     time.Duration `help:"Duration of one measurement of view-change (${default}); at least the view-change timeout." default:"3s" placeholder:"D"`
	Warmup     time.Duration `help:"Warm-up before each measurement (${default})." default:"100ms" placeholder:"D"`
	Durability string        `help:"Work of replicas before they answer: memory (none), os (write a log), disk (sync it)." enum:"memory,os,disk" default:"memory"`
	Latency    time.Duration `help:"Delay of each packet between two processes, such as 1ms. Each server then gets a network namespace, which needs root. Default: all use loopback." placeholder:"D"`
	Gateways   int           `help:"Gateways that share the clients' calls, each with its own links (${default}); each carries up to 64 calls at a time." default:"1" placeholder:"N"`
	Out        string        `help:"Where to write observations.jsonl (one line per measurement), summary.json and tables.md. Old ones there are replaced. Default: ${default}." default:"observations/null" placeholder:"DIR"`
	Scratch    string        `help:"Where to make the clusters' directories, and so the disk that durability disk measures. Default: the system's temporary directory." placeholder:"DIR"`
	Quick      bool          `help:"Make one short run of every part, as a test."`
}

const description = `Measures the cost of agreement with null operations (TOCS §8.1): latency, throughput and processor time of groups of several sizes and of an unreplicated server over the same links; the effect of each optimisation; the pause when the primary dies; the cost of checkpoints.

All processes run on this machine. Every result is checked, and after every measurement the replicas must have equal roots; a failure makes the exit status 1. Figures are medians of interleaved runs, and ratios inside one invocation; do not compare across machines or invocations. The tables are printed as Markdown.`

var helpVariables = kong.Vars{"switches": switches.Help}

func main() {
	launch.Main("null", run)
}

func run(ctx context.Context) error {
	if os.Getenv(roleVariable) != "" {
		return runRole(ctx)
	}
	var o options
	kong.Parse(&o, kong.Name("null"), kong.Description(description), helpVariables)
	return runBenchmark(ctx, o, os.Stdout, os.Stderr)
}
