package main

import (
	"errors"
	"fmt"
	"math"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"bfsd/internal/admin/dump"
	"bfsd/internal/admin/mirror"
	"bfsd/internal/base/exit"
	"bfsd/internal/base/terminal"
	"bfsd/internal/cluster/listen"
	"bfsd/internal/server/statuspage"
	"bfsd/replica/refusal"
)

type mirrorCmd struct {
	configFlag
	Dir     string        `required:"" placeholder:"DIR" nonempty:"" help:"The mirror. At first, an empty or a new directory."`
	Every   time.Duration `placeholder:"TIME" help:"Keep running, and begin a run so often, such as 10m. A run that fails is reported, and the next one tries again, unless the replicas refuse the key."`
	Status  string        `placeholder:"HOST:PORT" help:"With --every: serve the mirror's age and health at http://HOST:PORT/metrics."`
	Verify  bool          `help:"Read the whole mirror first, and fetch what is damaged. Otherwise each run reads a part, and all within about a week."`
	Timeout time.Duration `default:"1m" help:"Give a run up if the replicas send nothing of their state for this time (${default})."`
	Discard string        `placeholder:"STATE" nonempty:"" help:"Follow a cluster that was rolled back, and lose the changes that only the mirror has. The refusal names STATE."`
	keyFlags
}

func (mirrorCmd) Help() string {
	return `Brings DIR to the present state of a running cluster, snapshots included. DIR keeps its last state until the next one is whole, and an interrupted run resumes. A mirror follows deletions, also of snapshots: keep archives, too. It refuses a cluster that was rolled back. The command needs a backup key. Anybody with that key, or DIR, can read every file. See docs/mirror.md.

Without the cluster, bfsd backup restore DIR makes a new one, bfsd backup create --mirror DIR writes a tar archive, and bfsd backup verify DIR checks the mirror.

Exit code 0: up to date; 4: the cluster does not answer; 1: anything else.`
}

func (c mirrorCmd) Run(p *process) error {
	switch {
	case c.Every == 0 && c.Status == "":
		return c.once(p)
	case c.Every < time.Second:
		return exit.With(exit.Usage, errors.New("a mirror that keeps running needs --every, of 1s or more"))
	case c.Discard != "":
		return exit.With(exit.Usage, errors.New("--discard is for a single run: leave out --every"))
	}
	if c.Key != "" { // no later run would read it either
		if _, err := c.read(c.Key); err != nil {
			return err
		}
	}
	var refused atomic.Bool // by the last run, which may not have stored that
	if err := c.serveMetrics(p, &refused); err != nil {
		return err
	}
	for due := time.Tick(c.Every); ; {
		err := c.once(p)
		if errors.Is(err, refusal.ErrKeyRefused) {
			return err
		}
		refused.Store(errors.Is(err, mirror.ErrWentBack) || errors.Is(err, dump.ErrOtherFiles))
		if err == nil {
			c.Verify = false
		} else if p.ctx.Err() == nil {
			p.tell(err.Error())
		}
		if !c.awaitRun(p, due) {
			return nil
		}
	}
}

// awaitRun keeps bfsd set-aside away until the next run. It returns false if the process ends first.
func (c mirrorCmd) awaitRun(p *process, due <-chan time.Time) bool {
	release, err := mirror.Attend(c.Dir)
	if err == nil { // a run that has failed may have made no directory
		defer release()
	}
	select {
	case <-due:
		return true
	case <-p.ctx.Done():
		return false
	}
}

func (c mirrorCmd) once(p *process) error {
	done, err := dump.Create{
		Config: c.Config, Mirror: c.Dir, Timeout: c.Timeout, Key: c.Key, ReadKey: c.read, Progress: p.byteProgress, Tell: p.tell, Log: p.log,
	}.UpdateMirror(p.ctx, dump.Update{Verify: c.Verify, Discard: c.Discard})
	if errors.Is(err, mirror.ErrWentBack) {
		return fmt.Errorf("%w%s", err, c.adviceAfterRefusal())
	}
	if err != nil {
		return err
	}
	fmt.Fprintf(p.stdout, "%s: %s, received %s, wrote %s; checkpoint %d, root %x, signed by %s\n", terminal.Quote(c.Dir),
		terminal.Size(done.Root.Size), terminal.Size(done.Received), terminal.Size(done.Written), done.Sequence, done.Root.Digest, done.Signers)
	return nil
}

// adviceAfterRefusal returns lines with the ways to go on.
func (c mirrorCmd) adviceAfterRefusal() string {
	const keep = "\nKeep it, and make a new mirror in another directory."
	state, err := mirror.Newest(c.Dir)
	if err != nil {
		return keep
	}
	name, dir := dump.StateName(state), terminal.Quote(c.Dir)
	flags := "--config " + terminal.Quote(c.Config)
	if c.Key != "" {
		flags += " --key " + terminal.Quote(c.Key)
	}
	if c.PassphraseFile != "" {
		flags += " --passphrase-file " + terminal.Quote(c.PassphraseFile)
	}
	return fmt.Sprintf("%[1]s Or save its files, and then let it follow the cluster:\n"+
		"  %[2]s backup create --mirror %[3]s --output mirror-%[4]s.tar && %[2]s mirror %[5]s --dir %[3]s --discard %[4]s",
		keep, terminal.OwnName(), dir, name, flags)
}

// serveMetrics serves the metrics at --status, if that is given, until the process ends.
func (c mirrorCmd) serveMetrics(p *process, refused *atomic.Bool) error {
	cluster, err := dump.LoadCluster(c.Config)
	if err != nil || c.Status == "" {
		return err
	}
	l, err := listen.TCP(p.ctx, "metrics", c.Status)
	if err != nil {
		return err
	}
	registry := newRegistry()
	registry.MustRegister(mirrorGauges(c.Dir, refused)...)
	page := statuspage.Config{Cluster: cluster, Address: func() string { return c.Status }, Log: p.log}
	go func() {
		if err := statuspage.ServeMetrics(p.ctx, l, http.NewServeMux(), page, registry); err != nil {
			p.tell(err.Error())
		}
	}()
	return nil
}

// mirrorGauges read the directory, so they also know what earlier processes have found. If they
// cannot read it, the age says so.
func mirrorGauges(dir string, refused *atomic.Bool) []prometheus.Collector {
	gauge := func(name, help string, value func() float64) prometheus.Collector {
		return prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, value)
	}
	return []prometheus.Collector{
		gauge("bfsd_mirror_age_seconds", "Time since the moment whose files the mirror has; +Inf while it has none.", func() float64 {
			if state, err := mirror.Newest(dir); err == nil {
				return time.Since(state.Taken).Seconds()
			}
			return math.Inf(1)
		}),
		gauge("bfsd_mirror_damaged_bytes", "Bytes that are known to be damaged or missing, and not yet repaired.", func() float64 {
			health, _ := mirror.ReadHealth(dir)
			return float64(health.Damaged)
		}),
		gauge("bfsd_mirror_refused", "1 if the mirror refuses its cluster, which went back or has another file system.", func() float64 {
			if health, _ := mirror.ReadHealth(dir); health.Refused || refused.Load() {
				return 1
			}
			return 0
		}),
	}
}
