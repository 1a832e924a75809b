// Package rollout is bfsd deploy: it brings machines to the state of a cluster's directory, through
// the system's ssh and deploy/install. It first looks at all hosts, and changes nothing unless all
// checks pass. It keeps no record of its progress, so an interrupted run is like any other state.
//
// Whether a replica may stop, and whether a member works, is decided by the replicas' verdict and
// never by a host's own word. Start reading at Run, then at apply.go.
package rollout

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"bfsd/internal/admin/doctor"
	"bfsd/internal/base/exit"
	"bfsd/replica/config"
)

// Options are the arguments and flags of bfsd deploy, which errors name.
type Options struct {
	Config    string
	Members   []string // MEMBER or MEMBER=HOST
	Skip      []string
	Programs  []string
	User      string
	DryRun    bool
	Pause     bool
	Restore   bool
	Overwrite bool
	Timeout   time.Duration

	Out     io.Writer
	Confirm func(effect string) error // before a step that cannot be undone
}

// deployment is one run.
type deployment struct {
	Options
	ctx      context.Context
	dir      string
	text     []byte // of cluster.toml, read once
	file     *config.Cluster
	notes    notes
	programs []*program
	members  []*member
	problems []string

	levelAgreed bool

	observer *doctor.Observer
	cluster  *config.Cluster // of the newest epoch
	report   doctor.Report   // the latest
}

// Run deploys. whole reports that all replicas were among the members.
func Run(ctx context.Context, o Options) (whole bool, err error) {
	d := &deployment{Options: o, ctx: ctx, dir: filepath.Dir(o.Config)}
	lock, err := os.Open(d.dir)
	if err != nil {
		return false, err
	}
	defer lock.Close()
	if errors.Is(unix.Flock(int(lock.Fd()), unix.LOCK_EX|unix.LOCK_NB), unix.EWOULDBLOCK) {
		return false, fmt.Errorf("another bfsd deploy uses %s: wait until it ends", d.dir)
	}
	if err := d.load(); err != nil {
		return false, err
	}
	if err := d.check(); err != nil {
		return false, err
	}
	d.printPlan()
	if d.DryRun {
		return false, nil
	}
	for _, m := range d.members {
		m.note.Files = []string{m.host.fileDigest, digest(d.text)}
	}
	if err := d.notes.save(d.dir); err != nil {
		return false, err
	}
	if err := d.apply(); err != nil {
		return false, fmt.Errorf("%w\nThe next bfsd deploy goes on from here", err)
	}
	return len(d.voters()) == d.file.N(), nil
}

func (d *deployment) load() (err error) {
	if d.observer, err = doctor.Observe(d.Config); err != nil {
		return err
	}
	if d.text, err = os.ReadFile(d.Config); err != nil {
		return err
	}
	if d.file, err = config.Parse(d.text); err != nil {
		return err
	}
	if d.notes, err = loadNotes(d.dir); err != nil {
		return err
	}
	d.notes.User = cmp.Or(d.User, d.notes.User)
	all, err := d.allMembers()
	if err != nil {
		return err
	}
	if d.members, err = d.choose(all); err != nil {
		return exit.With(exit.Usage, err)
	}
	d.programs, err = loadPrograms(d.ctx, d.Programs)
	return err
}

// check asks one host after the other, because ssh may ask the user about each.
func (d *deployment) check() error {
	d.cluster, d.report = d.observer.Survey(d.ctx, answerTimeout)
	d.checkCluster()
	for _, m := range d.members {
		d.sayf(m, "checking")
		d.checkHost(m)
		if err := d.ctx.Err(); err != nil {
			return err
		}
	}
	d.checkRestarts()
	if len(d.problems) > 0 {
		return errors.New("nothing was changed, because of these problems:\n  " + strings.Join(d.problems, "\n  "))
	}
	return nil
}

func (d *deployment) printPlan() {
	fmt.Fprintln(d.Out, "\nThe plan:")
	for _, m := range d.members {
		action := "start"
		switch {
		case !d.differs(m):
			fmt.Fprintf(d.Out, "  %v: nothing to change\n", m)
			continue
		case d.foreignCluster(m) != "":
			action = "set cluster " + d.foreignCluster(m) + " aside, and start"
		case m.votes() && d.toStopTogether() != nil:
			action = "stop with all replicas, and start"
		case m.runs():
			action = "restart"
		}
		fmt.Fprintf(d.Out, "  %v: %s (new: %s)\n", m, action, strings.Join(d.differences(m), ", "))
	}
	fmt.Fprintln(d.Out)
}

func (d *deployment) voters() []*member { return those(d.members, (*member).votes) }

func (d *deployment) object(format string, args ...any) {
	d.problems = append(d.problems, fmt.Sprintf(format, args...))
}

func (d *deployment) sayf(m *member, format string, args ...any) {
	fmt.Fprintf(d.Out, "%v: %s\n", m, fmt.Sprintf(format, args...))
}
