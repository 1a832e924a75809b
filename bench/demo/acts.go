package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"bfsd/internal/admin/doctor"
	"bfsd/internal/cluster/verdict"
)

// actTimeout bounds a hang. An act takes seconds.
const actTimeout = 2 * time.Minute

var errNeverLied = errors.New("the gateway saw no lie; only a bfsd built with -tags byzantine can misbehave")

type demo struct {
	printer
	cluster *cluster
	files   files
	record  record
	faulty  int // the first primary; it is also the liar, so that only one replica is faulty
}

// run plays all acts. It leaves no process and no file behind, also when ctx ends.
func run(ctx context.Context, bfsd string, out io.Writer) (err error) {
	c, err := newCluster(bfsd)
	if err != nil {
		return fmt.Errorf("preparing the cluster: %w", err)
	}
	defer func() { err = errors.Join(err, c.remove()) }()

	d := &demo{printer: printer{out}, cluster: c, files: files{addr: c.nfs}}
	for _, act := range []func(context.Context) error{d.start, d.fileRecord, d.killPrimary, d.lie, d.killAll, d.removeRecord} {
		limited, cancel := context.WithTimeout(ctx, actTimeout)
		err := act(limited)
		cancel()
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if err := errors.Join(err, c.crashes()); err != nil {
			return err
		}
	}
	d.heading("Result")
	d.sayf("All %d acknowledged files survived the three faults, byte for byte.", d.files.acknowledged)
	d.sayf("To run a cluster that you can mount: make up")
	d.sayf("It prints the address of a live diagram, which shows the messages of each request and view change.")
	return nil
}

func (d *demo) start(ctx context.Context) error {
	d.heading("A temporary cluster")
	d.sayf("Four replicas each keep all files on disk. A gateway serves NFS, and accepts an answer "+
		"only if three replicas agree on it. During each fault, an NFS client writes one %d KiB "+
		"file after another. Then the gateway restarts, which empties its cache, and the client "+
		"reads every file back from the replicas.", fileSize>>10)
	return d.cluster.create(ctx)
}

func (d *demo) killPrimary(ctx context.Context) (err error) {
	d.heading("1 of 4: The primary is killed")
	if d.faulty, err = d.cluster.primary(ctx); err != nil {
		return err
	}
	d.sayf("Replica %d is the primary: it puts the writes in order. It gets kill -9.", d.faulty)
	written, err := d.files.writeDuring(ctx, func(context.Context) error {
		return kill(d.cluster.processes[d.faulty : d.faulty+1])
	})
	if err != nil {
		return err
	}
	next, err := d.cluster.primary(ctx)
	if err != nil {
		return err
	}
	d.sayf("Replica %d has taken over.", next)
	return d.verify(ctx, written)
}

func (d *demo) lie(ctx context.Context) error {
	d.heading("2 of 4: A replica lies")
	d.sayf("Replica %d comes back with its real key, and falsifies every answer. "+
		"(This takes a special build: the released program cannot lie.)", d.faulty)
	written, err := d.files.writeDuring(ctx, func(ctx context.Context) error {
		return d.cluster.startLiar(ctx, d.faulty)
	})
	if err != nil {
		return err
	}
	counters, err := d.cluster.metrics(ctx)
	if err != nil {
		return err
	}
	d.sayf("The gateway counted the answers that it compared with the agreed result:\n")
	for id := range replicas {
		d.sayf("  replica %d: %5.0f right, %5.0f wrong", id, counters.replies(id, "matched"), counters.replies(id, "mismatched"))
	}
	if counters.replies(d.faulty, "mismatched") == 0 {
		return errNeverLied
	}
	d.sayf("\nThe other three outvoted replica %d each time.", d.faulty)
	if err := d.cluster.awaitStatus(ctx, func(r doctor.Report) error {
		if !r.Verdict.Replicas[d.faulty].Is(verdict.Suspected, verdict.Contradicted) {
			return errors.New("bfsd status does not name the liar")
		}
		return nil
	}); err != nil {
		return err
	}
	return d.verify(ctx, written)
}

func (d *demo) killAll(ctx context.Context) error {
	d.heading("3 of 4: All are killed at once")
	d.sayf("The four replicas and the gateway get kill -9. They start again from their disks, all honest.")
	written, err := d.files.writeDuring(ctx, func(ctx context.Context) error {
		if err := kill(d.cluster.processes[:]); err != nil {
			return err
		}
		return d.cluster.startAll(ctx)
	})
	if err != nil {
		return err
	}
	return d.verify(ctx, written)
}

// verify ends an act. A dead replica is still dead, and a liar still lies.
func (d *demo) verify(ctx context.Context, written writes) error {
	d.sayf("\nWritten:        %d files", written.count)
	d.sayf("Longest pause:  %.2f s", written.longest.Seconds())
	status, err := d.cluster.command(ctx, "status")
	if err != nil {
		return err
	}
	if err := d.cluster.restartGateway(ctx); err != nil {
		return err
	}
	found, err := d.files.readBack(ctx)
	if err != nil {
		return err
	}
	d.sayf("Read back:      %d files so far: %d intact, %d missing, %d wrong",
		d.files.acknowledged, found.intact, len(found.missing), len(found.wrong))
	d.sayf("\n$ bfsd status")
	d.quote(string(status))
	return found.err()
}
