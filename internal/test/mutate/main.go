// Command mutate tests the tests: each deliberate bug of .ci/mutations.tsv must make one fail that
// passes without the bug. It runs in the root of the tree, and changes no source file.
//
// All bugs are branches of one build (weave.go), and the list remembers what caught each (list.go).
// So a bug usually costs one run of one test. Start reading at hunt.go.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"
)

const usage = `Usage: .ci/mutate [FLAG ...] [NAME ...]
Checks that a test catches each bug of .ci/mutations.tsv, or the named ones. A name may end in *.
Exit code 0: every bug was caught.
`

type options struct {
	names  []string
	quick  bool
	record bool
	try    string
	within time.Duration
	hang   time.Duration
}

func main() {
	var o options
	flag.BoolVar(&o.quick, "quick", false, "only the bugs that a short, deterministic test of the core catches")
	flag.BoolVar(&o.record, "record", false, "write into the list what has caught each bug")
	flag.StringVar(&o.try, "try", "", "hunt only here: 'PACKAGE PATTERN', 'seed FIRST' or 'siege FIRST'")
	flag.DurationVar(&o.within, "within", 5*time.Minute, "the longest time for each step of a hunt")
	flag.DurationVar(&o.hang, "hang", time.Minute, "a test hangs after this time plus ten times its usual one")
	flag.Usage = func() {
		fmt.Fprint(os.Stderr, usage)
		flag.PrintDefaults()
	}
	flag.Parse()
	o.names = flag.Args()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	err := run(ctx, o, os.Stdout)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "mutate:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, o options, out io.Writer) error {
	began := time.Now()
	all, err := readList(ctx)
	if err != nil {
		return err
	}
	bugs, err := o.choose(all)
	if err != nil {
		return err
	}
	scratch, err := os.MkdirTemp("", "mut")
	if err != nil {
		return err
	}
	defer os.RemoveAll(scratch)
	if err := os.Chmod(scratch, 0o755); err != nil { // some tests act as other users
		return err
	}
	// Every selection builds all bugs, so that Go's cache serves the next one.
	h := &hunter{options: o, builder: &builder{scratch: scratch, woven: weave(all)}}
	missed, err := h.huntAll(ctx, bugs, out)
	if err != nil {
		return err
	}
	fmt.Fprintf(out, "%d of %d bugs caught in %v\n", len(bugs)-len(missed), len(bugs), time.Since(began).Round(time.Second))
	if len(missed) > 0 {
		return fmt.Errorf("not caught: %s", strings.Join(missed, " "))
	}
	return nil
}

func (o options) choose(all []*bug) ([]*bug, error) {
	for _, name := range o.names {
		if !slices.ContainsFunc(all, func(b *bug) bool { return b.isNamed(name) }) {
			return nil, fmt.Errorf("%s has no bug %q", listFile, name)
		}
	}
	var bugs []*bug
	for _, b := range all {
		named := len(o.names) == 0 || slices.ContainsFunc(o.names, b.isNamed)
		if named && (!o.quick || b.isQuick()) {
			bugs = append(bugs, b)
		}
	}
	if len(bugs) == 0 {
		return nil, errors.New("no bug is selected")
	}
	return bugs, nil
}

// huntAll prints and records each result at once, so an interrupted run loses none.
func (h *hunter) huntAll(ctx context.Context, bugs []*bug, out io.Writer) (missed []string, err error) {
	var mu sync.Mutex // guards missed, out and the list
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(runtime.GOMAXPROCS(0))
	for _, b := range bugs {
		group.Go(func() error {
			by, how, err := h.hunt(ctx, b)
			mu.Lock()
			defer mu.Unlock()
			switch {
			case ctx.Err() != nil:
				return ctx.Err()
			case errors.Is(err, errBuild):
				return err
			case err != nil:
				fmt.Fprintf(out, "%-36s NOT CAUGHT (%s:%d): %v\n", b.name, listFile, b.line, err)
				missed = append(missed, b.name)
				return nil
			}
			fmt.Fprintf(out, "%-36s caught by %v (%v)\n", b.name, by, how)
			if h.record {
				return b.record(by, how.processor)
			}
			return nil
		})
	}
	err = group.Wait()
	return missed, err
}
