// Package scale measures each operation on two generated clusters, of which one is ten times as large.
// So it shows the costs that grow with the whole state. It needs root, and a file system with
// reflinks that has space for the clusters' holes (../../sparse-disk).
//
// Start reading at Run. operations.go and copies.go have the operations, and meter.go counts.
package scale

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"bfsd/bench/capacity/internal/generate"
	"bfsd/internal/admin/bench/measure"
)

// Options describe a run.
type Options struct {
	Bfsd     string         // the program
	Dir      string         // keeps the generated states for the next run
	Out      string         // the directory for the observations
	Shape    generate.Shape // of the larger cluster
	CopySize uint64         // its bytes for the operations that touch all of them
	Only     []string       // names of operations; nil: all
	Calls    int            // files that an operation changes
	Runs     int            // of the Andrew benchmark
	Threads  int            // of each process
}

// growth is how many times larger the second cluster is.
const growth = 10

// Run measures, and prints each observation and then a table.
func Run(ctx context.Context, o Options, out io.Writer) (err error) {
	ofState, ofCopies, err := choose(o.Only)
	if err != nil {
		return err
	}
	groups, err := newCgroups()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, groups.close()) }()
	recorder, err := measure.NewRecorder[Observation](o.Out)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, recorder.Close()) }()
	b := &benchmark{Options: o, out: out, groups: groups, recorder: recorder}
	if err := b.compare(ctx, o.Shape, ofState); err != nil {
		return err
	}
	share := float64(o.CopySize) / float64(o.Shape.Bytes)
	copied := generate.Shape{Bytes: o.CopySize, Files: int(share * float64(o.Shape.Files))}
	if err := b.compare(ctx, copied, ofCopies); err != nil {
		return err
	}
	printTable(out, recorder.All)
	return nil
}

// choose returns the named operations of both lists.
func choose(only []string) (ofState, ofCopies []operation, err error) {
	var names []string
	for _, op := range slices.Concat(operations, copies) {
		names = append(names, op.name)
	}
	for _, name := range only {
		if !slices.Contains(names, name) {
			return nil, nil, fmt.Errorf("no operation is called %q: choose from %s", name, strings.Join(names, ", "))
		}
	}
	unwanted := func(op operation) bool { return only != nil && !slices.Contains(only, op.name) }
	return slices.DeleteFunc(slices.Clone(operations), unwanted), slices.DeleteFunc(slices.Clone(copies), unwanted), nil
}

type benchmark struct {
	Options
	out      io.Writer
	groups   *cgroups
	recorder *measure.Recorder[Observation]
}

// compare runs each operation on a shape and on a tenth of it. The clusters take turns, so that a
// change of the machine's load affects them alike.
func (b *benchmark) compare(ctx context.Context, large generate.Shape, ops []operation) (err error) {
	if len(ops) == 0 {
		return nil
	}
	shapes := []generate.Shape{{Bytes: large.Bytes / growth, Files: large.Files / growth}, large}
	if slices.ContainsFunc(ops, func(op operation) bool { return op.baseline }) {
		shapes = slices.Insert(shapes, 0, generate.Shape{})
	}
	var clusters []*cluster
	defer func() {
		for _, c := range clusters {
			err = errors.Join(err, c.close(err == nil))
		}
	}()
	for _, shape := range shapes {
		c, err := b.newCluster(ctx, shape)
		if err != nil {
			return err
		}
		clusters = append(clusters, c)
		if err := c.open(ctx); err != nil {
			return fmt.Errorf("start %s: %w", c.dir, err)
		}
	}
	for _, op := range ops {
		if err := b.takeTurns(ctx, op, clusters); err != nil {
			return err
		}
	}
	return nil
}

func (b *benchmark) takeTurns(ctx context.Context, op operation, clusters []*cluster) error {
	runs := b.Runs
	if !op.baseline {
		runs = 1
		clusters = clusters[len(clusters)-2:]
	}
	for range runs {
		for _, c := range clusters {
			seen, err := c.observe(ctx, op)
			if err != nil {
				return fmt.Errorf("%s in %s: %w", op.name, c.dir, err)
			}
			fmt.Fprintln(b.out, seen)
			if err := b.recorder.Record(seen); err != nil {
				return err
			}
		}
	}
	return nil
}
