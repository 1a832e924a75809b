// Package rollout is bfsd deploy: it brings machines to the state of a cluster's directory, through
// the system's ssh and deploy/install. It first looks at all hosts, and changes nothing unless all
// checks pass. It keeps no record of its progress, so an interrupted run is like any other state.
//
// Whether a replica may stop, and whether a member works, is decided by the cluster's health and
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
	Config   string
	Members  []string // MEMBER or MEMBER=HOST
	Skip     []string
	Programs []string
	User     string
	DryRun   bool
	Pause    bool
	Restore  bool
	Yes      bool // Confirm agrees without asking
	Timeout  time.Duration

	ReplaceConfig bool // a host's file may have come from elsewhere

	Out     io.Writer
	Confirm func(effect string) error // before a step that cannot be undone
	Caution func(risk string) error   // like Confirm, but a script is only warned

	Lockouts func(doctor.Report) []doctor.Finding // as in doctor.Options
}

// deployment is the state of one run. It reaches disks and machines only through world.
type deployment struct {
	Options
	world    world
	dir      string
	text     []byte // of cluster.toml, read once
	file     *config.Cluster
	modified time.Time // of cluster.toml
	genesis  uint64    // the size of the restored files; 0 if dir lacks them
	rescuing bool
	notes    notes
	programs []*program
	members  []*member
	others   []*member // that the run leaves out
	staying  []string  // while a change of replicas is planned, the replicas that it keeps

	ownName    string   // of this program, for advice
	dirOnNFS   bool     // known only if the run may stop the file system
	toolsOnNFS []string // likewise

	report   doctor.Report   // the latest
	tooOld   bool            // at the first look, for a rolling upgrade
	problems []string        // of the checks
	failure  error           // of the steps so far
	agreed   map[action]bool // questions that the user has answered

	announced    bool    // a step that may stop the file system has begun
	disturbed    *member // the replica that a step may have stopped since the latest report; else nil
	lacksConsent bool    // the run has ended at a question
	notesChanged bool    // since they were saved
	dirFailure   error   // of the first write to the cluster directory that failed
}

// world is what a run asks and changes: machines, or the tests' model of them.
type world interface {
	survey() doctor.Report
	look(m *member) error
	send(m *member) error
	sendGenesis(m *member, from uint64) error
	step(m *member, name string, args ...string) (string, error)
	dropSecrets(m *member) error
	writeNotes(data []byte) error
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
	var lock *os.File
	err = AccessFiles(ctx, "the cluster directory", o.Timeout, func() (err error) {
		lock, err = lockDir(d.dir)
		return err
	})
	if err != nil {
		return false, err
	}
	defer lock.Close()
	if err := d.load(); err != nil {
		return false, err
	}
	return len(d.voters()) == d.file.N(), d.run(ctx)
}

// lockDir keeps other runs out of a directory, until the result is closed.
func lockDir(dir string) (*os.File, error) {
	lock, err := os.Open(dir)
	if err != nil {
		return nil, err
	}
	if errors.Is(unix.Flock(int(lock.Fd()), unix.LOCK_EX|unix.LOCK_NB), unix.EWOULDBLOCK) {
		lock.Close()
		return nil, fmt.Errorf("another bfsd deploy uses %s: wait until it ends", dir)
	}
	return lock, nil
}

func (d *deployment) run(ctx context.Context) error {
	err := d.checkAndApply(ctx)
	if d.DryRun && err == nil {
		return nil
	}
	return d.explain(ctx, err)
}

func (d *deployment) checkAndApply(ctx context.Context) error {
	if err := d.check(ctx); err != nil {
		return err
	}
	if len(d.problems) > 0 {
		return errors.New("nothing was changed, because of these problems:\n  " + strings.Join(d.problems, "\n  "))
	}
	for _, m := range d.members {
		m.todo = d.plan(m)
		m.note.Files = []string{m.host.fileDigest, digest(d.text)}
	}
	d.notes.Last = digest(d.text)
	d.printPlan()
	d.agreed = map[action]bool{}
	if err := d.announceLockouts(ctx); err != nil || d.DryRun {
		return err
	}
	d.saveNotes(ctx)
	if d.dirFailure != nil && d.outage() == "" { // a full disk must not prolong an outage
		return d.dirFailure
	}
	err := d.apply(ctx)
	if d.notesChanged {
		d.saveNotes(ctx)
	}
	return errors.Join(err, d.dirFailure)
}

// surveyTime is the longest that the first report takes: the replicas, their chain, and again.
const surveyTime = 5 * answerTimeout

// load reads this machine's files, and gets the first report.
func (d *machines) load() error {
	var observer *doctor.Observer
	err := AccessFiles(d.ctx, "the cluster directory", d.Timeout, func() (err error) {
		if observer, err = doctor.Observe(d.Config); err != nil {
			return err
		}
		return d.readDir()
	})
	if err != nil {
		return err
	}
	if err := AccessFiles(d.ctx, "a program's file", d.Timeout, d.readPrograms); err != nil {
		return err
	}
	err = AccessFiles(d.ctx, "the cluster directory", d.Timeout+surveyTime, func() error {
		d.cluster, d.report = observer.Survey(d.ctx, answerTimeout) // it stores a later epoch
		d.dirOnNFS = d.mayStopService() && (isOnNFS(d.dir) || isOnNFS(d.Config))
		return d.ctx.Err()
	})
	if err != nil || !d.mayStopService() {
		return err
	}
	return AccessFiles(d.ctx, "a program's file", d.Timeout, func() error {
		d.toolsOnNFS = toolsOnNFS()
		return nil
	})
}

func (d *machines) readPrograms() (err error) {
	d.ownName = terminal.OwnName()
	d.programs, err = loadPrograms(d.ctx, d.Programs)
	return err
}

func (d *machines) readDir() (err error) {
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
	return nil
}

// check asks one host after the other, because ssh may ask the user about each.
func (d *deployment) check(ctx context.Context) error {
	if d.file.Epoch.Number < d.report.Epoch || d.report.Stale((len(d.report.Replicas)-1)/3) {
		d.object("%s is outdated, because the replicas have changed since: %s", d.Config, outdatedAdvice)
		return nil // its hosts and keys would only give wrong advice
	}
	d.checkCluster()
	d.leaveOutRevoked()
	for _, m := range d.members {
		d.sayf(m, "checking")
		d.checkHost(m)
		if err := ctx.Err(); err != nil {
			d.problems = nil // the interruption may have caused them
			return err
		}
	}
	d.tooOld = d.isTooOld()
	d.checkOldClients()
	d.checkFiles()
	d.checkEntries()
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
