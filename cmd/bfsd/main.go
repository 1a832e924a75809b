// Command bfsd is a Byzantine-fault-tolerant NFS file server and its tools. Each process of a cluster is one of its
// subcommands. This package has flags, help and printing. Start reading at main.go, then at a
// command: replica.go leads to internal/server, and up.go to internal/admin/supervisor.
package main

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/alecthomas/kong"

	"bfsd/internal/admin/operator"
	"bfsd/internal/base/exit"
	"bfsd/internal/base/goruntime"
	_ "bfsd/internal/base/nosources" // the start must not wait for a mount
	"bfsd/internal/base/terminal"
	"bfsd/internal/cluster/clusterdir"
	"bfsd/internal/cluster/sizing"
	"bfsd/internal/server/profiles"
)

type cli struct {
	Up      upCmd        `cmd:"" group:"run" help:"Run a whole cluster on this machine, with a gateway to mount it through."`
	Init    initCmd      `cmd:"" group:"run" help:"Make a cluster's configuration and a private key for each member."`
	Deploy  deployCmd    `cmd:"" group:"run" help:"Install, upgrade or reconfigure replicas, gateways and mirrors on their machines."`
	Replica replicaCmd   `cmd:"" group:"run" help:"Run one replica."`
	Gateway gatewayGroup `cmd:"" group:"run" help:"Run, list, add or remove gateways, through which client hosts mount the files."`

	Status  statusCmd  `cmd:"" group:"inspect" help:"Show the state that each replica of a cluster reports."`
	Doctor  doctorCmd  `cmd:"" group:"inspect" help:"Diagnose a cluster, or this machine's part of it, and say what to do."`
	Wait    waitCmd    `cmd:"" group:"inspect" help:"Wait until replicas are up and have caught up, for scripts that restart them one by one."`
	Du      duCmd      `cmd:"" group:"inspect" help:"Show which directories or users take the space, also in snapshots."`
	Top     topCmd     `cmd:"" group:"inspect" help:"Show which machines keep the cluster busy."`
	Audit   auditCmd   `cmd:"" group:"inspect" help:"Show who has changed which files, and when; set what the audit log keeps."`
	Lock    lockCmd    `cmd:"" group:"inspect" help:"Show the locks on files."`
	Fsck    fsckCmd    `cmd:"" group:"inspect" help:"Check the file system in a stopped replica's last checkpoint, or in a mirror."`
	Version versionCmd `cmd:"" group:"inspect" help:"Print the version and build."`

	Completion completionCmd `cmd:"" group:"inspect" help:"Print a script that completes commands and flags in bash, zsh or fish."`

	Put      putCmd      `cmd:"" group:"protect" help:"Copy a local tree, or a mount of another server, into a running cluster."`
	Snapshot snapshotCmd `cmd:"" group:"protect" help:"Take, list and delete snapshots of the files, or change their schedule."`
	Backup   backupCmd   `cmd:"" group:"protect" help:"Make, verify and restore backups of the whole file system."`
	Mirror   mirrorCmd   `cmd:"" group:"protect" help:"Keep a verified copy of a cluster in a directory, by fetching what has changed."`
	SetAside setAsideCmd `cmd:"" group:"protect" help:"Move the data of a stopped replica or mirror aside, so that it starts empty."`

	ExportPolicy exportPolicyCmd `cmd:"" group:"limit" help:"Show or change the exported directories and their access rules."`
	TLS          tlsCmd          `cmd:"" name:"tls" group:"limit" help:"Let a gateway or a replica offer NFS with TLS."`
	Machine      machineCmd      `cmd:"" group:"limit" help:"List, authorize or revoke client hosts that mount with TLS and have no gateway."`
	Quota        quotaCmd        `cmd:"" group:"limit" help:"Show or change how much users may own and directories may hold."`
	Handles      handlesCmd      `cmd:"" group:"limit" help:"Replace file handles that can be computed."`
	Resize       resizeCmd       `cmd:"" group:"limit" help:"Resize the file system of a running cluster."`

	Member   memberCmd   `cmd:"" group:"members" help:"List, replace, add or remove replicas while users work."`
	Operator operatorCmd `cmd:"" group:"members" help:"List, add or remove the people who administer the cluster."`
	Approve  approveCmd  `cmd:"" group:"members" help:"Read and sign a change that another operator has proposed."`
	Key      keyCmd      `cmd:"" group:"members" help:"Show or replace the keys of gateways, backups and operators."`
	Rescue   rescueCmd   `cmd:"" group:"members" help:"Appoint a new operator when the keys of all others are lost or stolen."`

	Bench benchCmd `cmd:"" group:"test" help:"Run the Andrew benchmark in mounted directories, and compare them."`
	Plain plainCmd `cmd:"" group:"test" help:"Run the NFS server and file system without replication, as a baseline."`
	Sim   simCmd   `cmd:"" group:"test" help:"Test simulated clusters under faults, each reproducible from a seed."`

	ShowVersion kong.VersionFlag `name:"version" help:"Print the version and build."`
	LogLevel    slog.Level       `default:"WARN" env:"BFSD_LOG_LEVEL" placeholder:"LEVEL" help:"Lowest level to log: DEBUG, INFO, WARN (default) or ERROR."`
}

// commandGroups are the headings of the help. The scripts in deploy/package find the commands by
// a heading's first word.
var commandGroups = kong.Groups{
	"run":     "Commands to run a cluster:",
	"inspect": "Commands to inspect it:",
	"protect": "Commands to copy, back up and restore files:",
	"limit":   "Commands to manage access and space:",
	"members": "Commands to manage replicas and keys:",
	"test":    "Commands to measure and test:",
}

// process is a subcommand's environment, which tests replace.
type process struct {
	ctx    context.Context // ends at SIGINT or SIGTERM
	stdout io.Writer
	stderr io.Writer
	log    *slog.Logger
	level  slog.Level // of log, passed on to child processes

	asking sync.Mutex // held while a question waits for its answer
	signer signer     // once a command with signingFlags has connected
}

// tell tells the user why a command has not ended yet.
func (p *process) tell(reason string) {
	fmt.Fprintf(notices{p}, "bfsd: %s\n", terminal.Message(reason))
}

func (p *process) printJSON(v any) error { return terminal.PrintJSON(p.stdout, v, "  ") }

func main() {
	command, code := parseCommand(os.Args[1:], os.Stdout, os.Stderr)
	if command != nil {
		var stdout, stderr io.Writer = os.Stdout, os.Stderr
		if command.isServer() {
			if err := goruntime.StayAwake(); err != nil {
				fmt.Fprintf(os.Stderr, "bfsd: %v; calls take longer without it\n", err)
			}
			outlive()
			stdout, stderr = terminal.NewSteadyLog(os.Stdout), terminal.NewSteadyLog(os.Stderr)
		}
		ctx, stop := signal.NotifyContext(context.Background(), stopSignals()...)
		if !command.stopsItself() {
			context.AfterFunc(ctx, func() { command.abandon(stop) })
			os.Exit(command.execute(ctx, stdout, stderr)) // stop would look like a signal
		}
		code = command.execute(ctx, stdout, stderr)
		stop()
		flush(stdout, stderr)
	}
	os.Exit(code)
}

// flush writes the buffered messages of servers.
func flush(writers ...io.Writer) {
	for _, w := range writers {
		if l, ok := w.(*terminal.SteadyLog); ok {
			l.Flush()
		}
	}
}

// run is main with its environment as arguments, without what only servers need. It returns the exit code.
func run(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	command, code := parseCommand(args, stdout, stderr)
	if command == nil {
		return code
	}
	return command.execute(ctx, stdout, stderr)
}

// command is a valid command line.
type command struct {
	cli
	*kong.Context
}

// parseCommand returns nil and an exit code if there is nothing to execute: a usage error or help has been printed.
func parseCommand(args []string, stdout, stderr io.Writer) (c *command, code int) {
	c = &command{}
	exited := -1
	if os.Getenv("BFSD_PASSPHRASE_FILE") == "" { // kong would take an empty path for the working directory
		_ = os.Unsetenv("BFSD_PASSPHRASE_FILE") // fails only for an invalid name
	}
	if len(args) > 0 && args[0] == "help" {
		args = append(slices.Clone(args[1:]), "--help")
	}
	alone := len(args) == 0
	if alone {
		args, stdout = []string{"--help"}, stderr
	}
	parser, err := kong.New(&c.cli, append(valueParsers(),
		kong.Name("bfsd"),
		kong.Description("bfsd serves one NFS file system from 3f+1 replicas. Up to f of them may crash, lie or be owned by an attacker, and users notice nothing.\n\nStart here: bfsd up"),
		kong.Writers(stdout, stderr),
		kong.Vars{"config": clusterdir.FindConfig(), "maxfiles": strconv.Itoa(defaultFiles), "memory": sizing.MemoryHelp(), "version": versionLine()},
		kong.Exit(func(code int) { exited = code }),
		kong.ConfigureHelp(kong.HelpOptions{Compact: true, WrapUpperBound: 110}),
		commandGroups,
		kong.UsageOnError(),
	)...)
	if err != nil {
		panic(fmt.Sprintf("bfsd: the command line's definition is wrong: %v", err))
	}
	c.Context, err = parser.Parse(args)
	if alone {
		return nil, exit.Usage
	}
	if exited >= 0 { // --help was printed
		return nil, exited
	}
	if err != nil {
		fmt.Fprintln(stderr, explainUsage(args, err))
		return nil, exit.Usage
	}
	if err := refuseEmpty(c.Context); err != nil {
		fmt.Fprintf(stderr, wrongUsage+"\n", commandName(c.Context), err)
		return nil, exit.Usage
	}
	return c, exit.OK
}

// isServer reports whether the command runs until it is told to stop, and so must not depend on a terminal.
func (c *command) isServer() bool {
	return slices.Contains([]string{"replica", "gateway", "plain"}, commandName(c.Context))
}

func (c *command) execute(ctx context.Context, stdout, stderr io.Writer) (code int) {
	p := &process{
		ctx: ctx, stdout: stdout, stderr: stderr, level: c.LogLevel,
		log: slog.New(slog.NewTextHandler(stderr, &slog.HandlerOptions{Level: c.LogLevel})),
	}
	if c.isServer() {
		defer goruntime.Headroom()()
	} else if c.LogLevel == slog.LevelWarn {
		p.log = terminal.Warnings(notices{p})
	}
	for _, flag := range c.Flags() {
		if strings.HasSuffix(flag.Name, "passphrase-file") || flag.Name == "encrypt" {
			clusterdir.WarnOfOpenPassphrase(flag.Target.String(), p.log)
		}
	}
	warnOfRepeats(p, c.Context)
	outcome := c.dispatch(p)
	if err := p.signer.conclude(p, outcome); err != nil {
		fmt.Fprintf(stderr, "bfsd %s: %s\n", commandName(c.Context), terminal.ErrorText(err))
		return exit.Code(err)
	}
	return exit.OK
}

// An operatorCommand has these methods instead of Run. An error of checkFlags is one of usage.
type operatorCommand interface {
	checkFlags() error
	open(*process) (*operator.Operator, error)
	operate(*process, *operator.Operator) error
}

func (c *command) dispatch(p *process) error {
	if err := c.refuseCopy(); err != nil {
		return err
	}
	if name := commandName(c.Context); c.isServer() || name == "up" {
		stop, err := profiles.Serve(p.ctx, name)
		if err != nil {
			return err
		}
		defer stop()
	}
	selected, ok := c.Selected().Target.Interface().(operatorCommand)
	if !ok {
		return c.Run(p)
	}
	if err := selected.checkFlags(); err != nil {
		return exit.With(exit.Usage, err)
	}
	o, err := selected.open(p)
	if err != nil {
		return err
	}
	defer o.Close()
	return selected.operate(p, o)
}
