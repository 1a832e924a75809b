package put

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sync/semaphore"

	"bfsd/fsstate"
	"bfsd/fsstate/fsop"
	"bfsd/internal/base/exit"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/prereq"
	"bfsd/internal/test/tier"
	"bfsd/nfs"
	"bfsd/nfs/billyfs"
	"bfsd/nfs/xdr"
)

// move has a local directory, and a file system whose /to gets it.
type move struct {
	*testing.T
	from    string
	mounted string // the source, if that is not from itself
	files   nfs.Backend
	before  func(context.Context, fsop.Args) error // sees each call of a run, and may fail it
	calls   atomic.Int64
	changes atomic.Int64
	stats   *Stats
	timeout time.Duration
	deletes bool
	clears  []string
	confirm func(string) error
	exclude []string
}

func newMove(t *testing.T, config fsstate.Config, script string) *move {
	m := &move{T: t, from: t.TempDir(), files: nfs.NewLocal(fsstate.New(config), time.Now), timeout: time.Hour}
	m.sh(script)
	return m
}

func (m *move) sh(script string) {
	m.Helper()
	kit.Output(m, exec.Command("sh", "-ec", `umask 022; cd "$0"; `+script, m.from))
}

func (m *move) Invoke(ctx context.Context, op *fsop.Op) (fsop.Result, *fsop.Answer, error) {
	m.calls.Add(1)
	if !op.Args.Kind().ReadOnly() {
		m.changes.Add(1)
	}
	if m.before != nil {
		if err := m.before(ctx, op.Args); err != nil {
			return nil, nil, err
		}
	}
	return m.files.Invoke(ctx, op)
}

func (m *move) try(mode Mode) (told string, err error) {
	m.stats = new(Stats)
	m.calls.Store(0)
	m.changes.Store(0)
	exclude, err := ParsePatterns(m.exclude)
	kit.Must(m, err)
	var telling sync.Mutex
	tell := func(line string) {
		telling.Lock()
		defer telling.Unlock()
		told += line + "\n"
	}
	o := Options{Source: cmp.Or(m.mounted, m.from), Target: "/to", Mode: mode, Delete: m.deletes, Exclude: exclude, Timeout: m.timeout, Tell: tell, Plan: tell}
	o.Confirm = m.confirm
	o.Clear = m.clears
	err = Run(m.Context(), m, o, m.stats)
	if mode != Copy && m.changes.Load() > 0 {
		m.Errorf("mode %d has changed files", mode)
	}
	return told, err
}

func (m *move) must(modes ...Mode) {
	m.Helper()
	for _, mode := range modes {
		if told, err := m.try(mode); err != nil {
			m.Fatalf("mode %d: %v\n%s", mode, err, told)
		}
	}
}

func (m *move) fails(mode Mode, wanted ...string) {
	m.Helper()
	told, err := m.try(mode)
	for _, want := range wanted {
		if err == nil || !strings.Contains(told+err.Error(), want) {
			m.Errorf("mode %d: %v, want %q\n%s", mode, err, want, told)
		}
	}
}

func (m *move) call(args fsop.Args) (fsop.Result, error) {
	r, _, err := m.files.Invoke(m.Context(), &fsop.Op{Args: args})
	return r, err
}

// attr returns nil for a missing file.
func (m *move) attr(name string) *fsop.Attr {
	r, _ := billyfs.Call[*fsop.LookupResult](m.call, &fsop.Resolve{Path: "/to/" + name})
	return r.Attr
}

func TestASmallFileTakesThreeCallsAndASecondRunChangesNothing(t *testing.T) {
	tier.Slow(t)
	m := newMove(t, fsstate.Config{}, `for i in $(seq 500); do echo $i >$i; done`)
	m.must(Copy)
	if n := m.calls.Load(); n > 3*500+6 {
		t.Errorf("%d calls for 500 files", n)
	}
	m.must(Check, Copy)
	if m.changes.Load() > 0 || m.calls.Load() > 20 {
		t.Errorf("the second run makes %d calls and %d changes", m.calls.Load(), m.changes.Load())
	}
	m.sh("chmod 600 7")
	m.must(Copy)
	if m.changes.Load() != 1 || m.attr("7").Mode != 0o600 {
		t.Errorf("a new mode takes %d changes, and gives %+v", m.changes.Load(), m.attr("7"))
	}
}

func TestListingsStayWithinTheirMemory(t *testing.T) {
	tier.Slow(t)
	m := newMove(t, fsstate.Config{}, `for i in $(seq 900); do : >$i; done`)
	m.must(Copy)
	r := &run{ctx: t.Context(), backend: m, listed: semaphore.NewWeighted(pageEntries)}
	d := &dir{target: handle(m.attr(".")), listedAll: true}
	kit.Must(t, r.list(d, d.target))
	if len(d.listed) > 2*pageEntries {
		t.Errorf("%d entries are listed", len(d.listed))
	}
	for i := range 900 {
		if a, err := r.lookup(place{d, strconv.Itoa(i + 1)}); a == nil {
			t.Fatalf("file %d is missing: %v", i+1, err)
		}
	}
}

const varied = `mkdir -p d/e; echo one >d/f; ln d/f g; ln g d/e/h; ln -s g link; mkfifo fifo; : >empty
echo >program; chmod 6755 program; seq 200000 >sparse; truncate -s 9G sparse; echo >>sparse; truncate -s 10G sparse
`

func TestARunCompletesOneThatEndedAtAnyChange(t *testing.T) {
	tier.Slow(t)
	for ended, last := true, int64(0); ended; last++ {
		m := newMove(t, fsstate.Config{}, "")
		ended = false
		for _, script := range []string{varied, "echo two >>g; echo >>sparse; ln -sf d/f link"} {
			m.sh(script)
			var changes atomic.Int64
			m.before = func(_ context.Context, args fsop.Args) error {
				if !args.Kind().ReadOnly() && changes.Add(1) > last {
					return errors.New("killed")
				}
				return nil
			}
			_, err := m.try(Copy)
			ended = ended || err != nil
			if a := m.attr("sparse"); a != nil && a.Mode != 0 && (a.Size < 10<<30 || a.Used < 1_290_000) {
				t.Fatalf("after %d changes half a file can be read: %+v", last, a)
			}
			m.before = nil
			m.must(Copy, Check)
			names, err := billyfs.Caller(m.call).List(handle(m.attr("")))
			if err != nil || len(names) != 7 || m.attr("g").Nlink != 3 || m.attr("program").Mode != 0o6755 {
				t.Fatalf("after %d changes: %v, %d names, %+v, %+v", last, err, len(names), m.attr("g"), m.attr("program"))
			}
		}
	}
}

func TestHardLinksFollowTheSource(t *testing.T) {
	m := newMove(t, fsstate.Config{}, "echo >a; ln a b; echo >c; cp -p c d; echo >secret; chmod 600 secret; ln secret open")
	m.must(Copy)
	m.sh("rm b; cp -p a b; ln -f c d; rm secret; chmod 644 open")
	m.fails(Check, "hard link to another file", "hard link is missing")
	m.must(Copy, Check)
	if m.attr("a").Nlink != 1 || m.attr("c").Ino != m.attr("d").Ino || m.attr("secret").Mode != 0o600 {
		t.Errorf("a: %+v\nc: %+v\nsecret: %+v", m.attr("a"), m.attr("c"), m.attr("secret"))
	}
}

func TestAHardLinkBetweenExportsBecomesACopy(t *testing.T) {
	m := newMove(t, fsstate.Config{Exports: []fsop.Export{{Path: "/"}, {Path: "/to/d"}}}, "mkdir d; echo >a; echo >b; ln a b d")
	told, err := m.try(Copy)
	if err != nil || strings.Count(told, "hard links between") != 1 || m.attr("a").Size != 1 || m.attr("d/a").Size != 1 {
		t.Errorf("%v\n%s", err, told)
	}
}

func TestCheckFindsOtherBytesAlsoWhereTheSourceHasAHole(t *testing.T) {
	m := newMove(t, fsstate.Config{}, "echo a >f; truncate -s 1G s; echo >>s; truncate -s 2G s; touch -d @1 f s")
	m.must(Copy)
	m.sh("echo b >f; : >s; truncate -s 2G s; touch -d @1 f s")
	m.fails(Check, "/f: the contents differ", "/s: the contents differ")
}

func TestCheckReadsNoLargeHoleAndFindsWhatTheCopyHasThere(t *testing.T) {
	m := newMove(t, fsstate.Config{}, "for i in $(seq 20); do truncate -s ${i}M s; echo >>s; done; echo >t; truncate -s 4M t; touch -d @1 t")
	var read atomic.Uint32
	m.before = func(_ context.Context, args fsop.Args) error {
		if a, ok := args.(*fsop.Read); ok {
			read.Add(a.Count)
		}
		return nil
	}
	m.must(Copy, Check)
	if read.Load() > 21*holeLeast {
		t.Errorf("%d bytes were read for 21 pages", read.Load())
	}
	m.sh("echo >t; truncate -s 512K t; echo >>t; truncate -s 4M t; touch -d @2 t")
	m.must(Copy)
	m.sh("echo >t; truncate -s 4M t; touch -d @2 t")
	m.fails(Check, "/t: the contents differ")
}

// The search for a hole passes all data before it. One for each chunk would take quadratic time.
func TestALongRunOfDataIsSearchedOnce(t *testing.T) {
	m := newMove(t, fsstate.Config{}, "yes | head -c 3500K >s; truncate -s 1G s")
	root, err := openSource(m.from)
	kit.Must(t, err)
	defer root.close()
	s, err := root.open("s", false)
	kit.Must(t, err)
	defer s.close()
	kit.Must(t, s.openData())
	offset := s.chunkEnd(0)
	_, err = s.data.Seek(0, io.SeekStart) // only a search moves the position
	kit.Must(t, err)
	if end := s.chunkEnd(offset); end != 2*fsop.IOMax {
		t.Errorf("the second chunk ends at %d", end)
	}
	if position, _ := s.data.Seek(0, io.SeekCurrent); position != 0 {
		t.Errorf("the second chunk has searched up to %d again", position)
	}
}

func TestProblemsAreNamedAndTheRestGoesOn(t *testing.T) {
	m := newMove(t, fsstate.Config{}, "mkdir real 'x\x1b\n'; ln -s real link")
	m.must(Copy)
	m.sh("rm link; rmdir x*; mkdir -p link new/.snapshot; echo | tee link/f 'x\x1b\n' busy new/fine")
	m.before = func(_ context.Context, args fsop.Args) error {
		if c, ok := args.(*fsop.Create); ok && c.Name == "busy" {
			return os.Truncate(m.from+"/busy", 5)
		}
		return nil
	}
	m.fails(DryRun, "snapshots")
	m.fails(Copy, "/link: the cluster has another type", `/x\x1b\x0a'`, "snapshots", "/busy: it changed", "4 files and directories")
	if m.attr("real/f") != nil || m.attr("busy") != nil || m.attr("new/fine") == nil {
		t.Errorf("through a link: %v, torn: %v, fine: %v", m.attr("real/f"), m.attr("busy"), m.attr("new/fine"))
	}
}

func TestALinkThatReplacesADirectoryIsNotFollowed(t *testing.T) {
	m := newMove(t, fsstate.Config{}, "mkdir d; echo >d/mine")
	elsewhere := newMove(t, fsstate.Config{}, "echo secret >mine").from
	m.before = func(_ context.Context, args fsop.Args) error {
		if c, ok := args.(*fsop.Mkdir); ok && c.Name == "d" {
			return errors.Join(os.Rename(m.from+"/d", elsewhere+"/d"), os.Symlink(elsewhere, m.from+"/d"))
		}
		return nil
	}
	_, _ = m.try(Copy) // the listing may show the link, too
	if a := m.attr("d/mine"); a == nil || a.Size != 1 {
		t.Errorf("the copy is %+v", a)
	}
}

func TestATreeMayBeDeeperThanAPath(t *testing.T) {
	m := newMove(t, fsstate.Config{}, "mkdir -p "+strings.Repeat(strings.Repeat("d", 50)+"/", 200))
	m.must(Copy, Check)
	if n := m.stats.Done.Files.Load(); n != 201 {
		t.Errorf("%d directories", n)
	}
}

func TestADryRunPredictsTheSpace(t *testing.T) {
	tier.Slow(t)
	prereq.Program(t, "setfattr")
	prereq.Program(t, "setfacl")
	m := newMove(t, fsstate.Config{MaxBytes: 4 << 20}, varied+"setfattr -n user.a -v b g; setfacl -m u:7:r,d:u:7:r d")
	m.must(DryRun)
	need, free := &m.stats.Need, &m.stats.Free
	m.must(Copy, Check, DryRun)
	files, bytes := free.Files.Load()-m.stats.Free.Files.Load(), free.Bytes.Load()-m.stats.Free.Bytes.Load()
	if need.Files.Load() != files || need.Bytes.Load() != bytes || m.stats.Need.Bytes.Load() != 0 {
		t.Errorf("%d files take %d bytes; predicted: %d and %d", files, bytes, need.Files.Load(), need.Bytes.Load())
	}
	m.sh("seq 700000 >large")
	m.fails(DryRun, "may not fit")
	m.fails(Copy, "is full", "bfsd resize")
}

func TestAnExportThatLimitsRootGetsNothing(t *testing.T) {
	squashed := fsop.Export{Path: "/", Squash: fsop.SquashRoot, AnonUID: 77, AnonGID: 77}
	for mode, export := range map[uint32]fsop.Export{0o755: squashed, 0o777: squashed, 0o700: {Path: "/", ReadOnly: true}} {
		m := newMove(t, fsstate.Config{Mode: mode, Exports: []fsop.Export{export}}, "echo >f")
		m.fails(Copy, "without squash")
		if m.attr("") != nil {
			t.Errorf("mode %o: the target exists", mode)
		}
	}
}

func TestASilentClusterEndsTheFirstCall(t *testing.T) {
	m := newMove(t, fsstate.Config{}, "")
	m.timeout = time.Millisecond
	m.before = func(ctx context.Context, _ fsop.Args) error {
		<-ctx.Done()
		return ctx.Err()
	}
	if _, err := m.try(Copy); exit.Code(err) != exit.NoQuorum {
		t.Errorf("%v, exit code %d", err, exit.Code(err))
	}
}

func TestAListOfNFS4NeverGivesMore(t *testing.T) {
	for denied, want := range map[string]string{
		"7":               "644 0 user::rw- user:7:--- group::r-- mask::r-- other::r-- ",
		"GROUP@":          "604 0 ",
		"eve@example.com": "600 1 ",
	} {
		e := xdr.NewEncoder(nil)
		e.Uint32(2)
		for i, who := range []string{denied, "EVERYONE@"} {
			e.Uint32(uint32(1 - i)) // deny, then allow
			e.Uint32(0)
			e.Uint32(1) // to read
			e.String(who)
		}
		s := source{Attr: fsop.Attr{Mode: 0o666}}
		kit.Must(t, s.takeXattrs([]string{nfs4List}, func(string) ([]byte, error) { return e.Bytes(), nil }))
		if got := strings.ReplaceAll(fmt.Sprintf("%o %d %v", s.Mode, len(s.lost), s.lists.Access), "\n", " "); got != want {
			t.Errorf("denied to %s: %q, want %q", denied, got, want)
		}
	}
}

func TestADirectoryOpensOnlyAfterItsFilesHaveClosed(t *testing.T) {
	m := newMove(t, fsstate.Config{}, "mkdir -m 700 d; echo >d/secret")
	m.must(Copy)
	m.sh("chmod 600 d/secret; chmod 755 d")
	m.before = func(context.Context, fsop.Args) error {
		if m.attr("d").Mode != 0o700 && m.attr("d/secret").Mode != 0o600 {
			return errors.New("everybody may read the secret")
		}
		return nil
	}
	m.must(Copy, Check)
}

// withoutRoot makes files of mode 0 unreadable until undo is called.
func (m *move) withoutRoot() (undo func()) {
	if os.Geteuid() != 0 {
		return func() {}
	}
	kit.Must(m, syscall.Seteuid(65534))
	return func() { kit.Must(m, syscall.Seteuid(0)) }
}

func TestUnreadableFilesAreNamedAndKeepTheirCopies(t *testing.T) {
	m := newMove(t, fsstate.Config{}, "chmod 755 . ..; echo >old")
	m.must(Copy)
	m.sh("echo more | tee old new fine; mkdir d; chmod 0 old new d")
	defer m.withoutRoot()()
	for _, mode := range []Mode{DryRun, Copy} {
		m.fails(mode, "/old: permission denied", "/new: permission denied", "/d: permission denied", "3 files and directories")
	}
	if m.attr("old").Size != 1 || m.attr("new") != nil || m.attr("fine") == nil {
		t.Errorf("old: %v, new: %v, fine: %v", m.attr("old"), m.attr("new"), m.attr("fine"))
	}
}

// One listing has all names, and those beyond the files in flight are opened after the removal.
func TestVanishingFilesAreNamed(t *testing.T) {
	m := newMove(t, fsstate.Config{}, fmt.Sprintf("touch $(seq %d)", filesInFlight+1))
	remove := sync.OnceValue(exec.Command("find", m.from, "-type", "f", "-delete").Run)
	m.before = func(_ context.Context, args fsop.Args) error {
		if args.Kind() == fsop.KindCreate {
			return remove()
		}
		return nil
	}
	m.fails(Copy, ": no such file", "cannot be copied")
	m.must(Copy, Check)
}

// overQuota refuses all data.
type overQuota struct{ nfs.Backend }

func (q overQuota) Invoke(ctx context.Context, op *fsop.Op) (fsop.Result, *fsop.Answer, error) {
	if op.Args.Kind() == fsop.KindWrite {
		return &fsop.WriteResult{Head: fsop.Head{Status: fsop.EDQUOT}}, nil, nil
	}
	return q.Backend.Invoke(ctx, op)
}

func TestAQuotaEndsTheRunWithAdvice(t *testing.T) {
	m := newMove(t, fsstate.Config{}, "echo >f")
	unlimited := m.files
	m.files = overQuota{unlimited}
	m.fails(Copy, "/f exceeds a quota", "bfsd quota show")
	if a := m.attr("f"); a != nil {
		t.Errorf("half a file is left: %+v", a)
	}
	m.files = unlimited
	m.must(Copy, Check)
}
