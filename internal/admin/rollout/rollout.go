// Package rollout is bfsd deploy: it brings machines to the state of a cluster's directory, through
// the system's ssh and deploy/install. It first looks at all hosts, and changes nothing unless all
// checks pass. It keeps no record of its progress, so an interrupted run is like any other state.
//
// Whether a replica may stop, and whether a member works, is decided by the replicas' verdict and
// never by a host's own word. Start reading at run, then at next.go.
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
	"bfsd/internal/admin/membership"
	"bfsd/internal/admin/operator"
	"bfsd/internal/base/exit"
	"bfsd/internal/base/terminal"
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

// deployment is the state of one run. It reaches disks and machines only through world.
type deployment struct {
	Options
	world    world
	dir      string
	text     []byte // of cluster.toml, read once
	file     *config.Cluster
	modified time.Time // of cluster.toml
	genesis  uint64    // the size of the imported files; 0 if dir lacks them
	rescuing bool
	notes    notes
	programs []*program
	members  []*member

	report   doctor.Report   // the latest
	problems []string        // of the checks
	failure  error           // of the steps so far
	agreed   map[action]bool // questions that the user has answered
}

// world is what a run asks and changes: machines, or the tests' model of them.
type world interface {
	survey() doctor.Report
	look(m *member) error
	send(m *member) error
	step(m *member, name string, args ...string) (string, error)
	dropSecrets(m *member) error
	saveNotes() error
}

// machines is the real world.
type machines struct {
	*deployment
	ctx     context.Context
	cluster *config.Cluster // of the newest epoch
}

// Run deploys. whole reports that all replicas were among the members.
func Run(ctx context.Context, o Options) (whole bool, err error) {
	d := &machines{deployment: &deployment{Options: o, dir: filepath.Dir(o.Config)}, ctx: ctx}
	d.world = d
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
	return len(d.voters()) == d.file.N(), d.run(ctx)
}

func (d *deployment) run(ctx context.Context) error {
	if err := d.check(ctx); err != nil {
		return err
	}
	if len(d.problems) > 0 {
		return errors.New("nothing was changed, because of these problems:\n  " + strings.Join(d.problems, "\n  ") + d.skipAdvice())
	}
	for _, m := range d.members {
		m.todo = d.plan(m)
		m.note.Files = []string{m.host.fileDigest, digest(d.text)}
	}
	d.notes.Last = digest(d.text)
	d.printPlan()
	if d.DryRun {
		return nil
	}
	if err := d.world.saveNotes(); err != nil {
		return err
	}
	d.agreed = map[action]bool{}
	err := d.apply(ctx)
	if err == nil {
		return nil
	}
	if ctx.Err() == nil && d.report.Answering() < d.file.Quorum() {
		err = fmt.Errorf("%w\nOnly %d of %d replicas answer: the file system stands still", err, d.report.Answering(), d.file.N())
	}
	return fmt.Errorf("%w\nThe next bfsd deploy goes on from here%s", err, d.skipAdvice())
}

// skipAdvice names the members whose hosts have failed, if the cluster can do without them.
func (d *deployment) skipAdvice() string {
	failed := those(d.members, func(m *member) bool { return m.failed })
	if len(failed) == 0 || len(failed) == len(d.members) || len(those(failed, (*member).votes)) > d.file.F() {
		return ""
	}
	advice := []string{"\nTo go on without a faulty host, add:"}
	for _, m := range failed {
		advice = append(advice, terminal.Quote(m.name))
	}
	return strings.Join(advice, " --skip ")
}

// load reads the directory, and gets the first report.
func (d *machines) load() error {
	observer, err := doctor.Observe(d.Config)
	if err != nil {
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
	d.rescuing = operator.Rescuing(d.dir)
	if info, err := os.Stat(d.Config); err == nil {
		d.modified = info.ModTime()
	}
	if info, err := os.Stat(d.genesisPath()); err == nil {
		d.genesis = uint64(info.Size())
	}
	newcomers, err := membership.Prepared(d.dir, d.file)
	if err != nil {
		return err
	}
	if d.members, err = d.choose(d.allMembers(newcomers)); err != nil {
		return exit.With(exit.Usage, err)
	}
	for _, m := range d.members {
		if err := m.readSecrets("/etc/bfsd"); err != nil {
			return fmt.Errorf("reading the keys of %s: %w", m.name, err)
		}
	}
	d.cluster, d.report = observer.Survey(d.ctx, answerTimeout)
	d.programs, err = loadPrograms(d.ctx, d.Programs)
	return err
}

// check asks one host after the other, because ssh may ask the user about each.
func (d *deployment) check(ctx context.Context) error {
	if d.file.Epoch.Number < d.report.Epoch || d.report.Stale((len(d.report.Replicas)-1)/3) {
		d.object("%s is outdated, because the replicas have changed since: %s", d.Config, outdatedAdvice)
		return nil // its hosts and keys would only give wrong advice
	}
	d.checkCluster()
	for _, m := range d.members {
		d.sayf(m, "checking")
		d.checkHost(m)
		if err := ctx.Err(); err != nil {
			return err
		}
	}
	d.checkFiles()
	d.checkRestarts()
	return nil
}

func (d *deployment) voters() []*member { return those(d.members, (*member).votes) }

func (d *deployment) object(format string, args ...any) {
	d.problems = append(d.problems, fmt.Sprintf(format, args...))
}

func (d *deployment) sayf(m *member, format string, args ...any) {
	fmt.Fprintf(d.Out, "%v: %s\n", m, fmt.Sprintf(format, args...))
}
