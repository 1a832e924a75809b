package conformance

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// special is a check with its own code. It runs in the guest.
type special struct {
	name string
	run  func(p *probe)
}

// specialRequest runs one special check in a new directory.
type specialRequest struct {
	Name      string
	Dir       string // on the mount under test
	Elsewhere string // on another file system
	Long      bool
	Version42 bool // of the mount
}

// probe is the environment of a special check. The first failure ends the check.
type probe struct {
	dir       string // the check's directory on the mount
	elsewhere string
	long      bool
	version42 bool
}

// failure is the panic value of a failed check.
type failure struct{ err error }

func (p *probe) fail(format string, args ...any) {
	panic(failure{fmt.Errorf(format, args...)})
}

// must fails the check if err is not nil.
func (p *probe) must(err error, what string, args ...any) {
	if err != nil {
		p.fail("%s: %w", fmt.Sprintf(what, args...), err)
	}
}

// want fails the check unless err is errno.
func (p *probe) want(errno unix.Errno, err error, what string, args ...any) {
	if !errors.Is(err, errno) {
		p.fail("%s: %v, want %v", fmt.Sprintf(what, args...), err, errno)
	}
}

func (p *probe) check(holds bool, what string, args ...any) {
	if !holds {
		p.fail(what, args...)
	}
}

// path returns a path in the check's directory.
func (p *probe) path(parts ...any) string { return filepath.Join(p.dir, fmt.Sprint(parts...)) }

func (p *probe) put(path, data string) {
	p.must(os.WriteFile(path, []byte(data), 0o644), "write %s", path)
}

func (p *probe) get(path, want string) {
	data, err := os.ReadFile(path)
	p.must(err, "read")
	p.check(string(data) == want, "%s holds %q, want %q", path, data, want)
}

func (p *probe) open(path string, flags int) int {
	fd, err := unix.Open(path, flags|unix.O_CLOEXEC, 0o644)
	p.must(err, "open %s", path)
	return fd
}

func (p *probe) stat(path string) *unix.Stat_t {
	var st unix.Stat_t
	p.must(unix.Lstat(path, &st), "lstat")
	return &st
}

func (p *probe) fstat(fd int) *unix.Stat_t {
	var st unix.Stat_t
	p.must(unix.Fstat(fd, &st), "fstat")
	return &st
}

// names lists a directory, without the files that the client has renamed to ".nfs…" because they are open.
func (p *probe) names(dir string) []string {
	names, err := readNames(dir)
	p.must(err, "list")
	return slices.DeleteFunc(names, func(n string) bool { return strings.HasPrefix(n, ".nfs") })
}

// as runs part of a check as another user, on a thread that ends afterwards.
func (p *probe) as(user string, part func()) {
	done := make(chan any, 1)
	go func() {
		runtime.LockOSThread() // never unlocked, so the thread ends
		defer func() { done <- recover() }()
		r := &runner{as: "root"}
		p.must(r.become(user), "become %s", user)
		part()
	}()
	if failed := <-done; failed != nil {
		panic(failed)
	}
}

// atOnce runs n parts of a check concurrently.
func (p *probe) atOnce(n int, part func(i int)) {
	done := make(chan any, n)
	for i := range n {
		go func() {
			defer func() { done <- recover() }()
			part(i)
		}()
	}
	var failed any
	for range n {
		if f := <-done; f != nil {
			failed = f
		}
	}
	if failed != nil {
		panic(failed)
	}
}

// runSpecial is the guest's side.
func runSpecial(_ context.Context, req specialRequest, _ io.Writer) (result any, err error) {
	all := append(slices.Clone(specials), readOnly, full)
	i := slices.IndexFunc(all, func(s special) bool { return s.name == req.Name })
	if i < 0 {
		return nil, fmt.Errorf("unknown special check %q", req.Name)
	}
	p := &probe{long: req.Long, version42: req.Version42}
	for _, d := range []struct {
		parent string
		dir    *string
	}{{req.Dir, &p.dir}, {req.Elsewhere, &p.elsewhere}} {
		if *d.dir, err = os.MkdirTemp(d.parent, "special-"); errors.Is(err, unix.EROFS) {
			*d.dir = d.parent
			continue
		} else if err != nil {
			return nil, err
		}
		if err := os.Chmod(*d.dir, 0o777); err != nil {
			return nil, err
		}
	}
	defer func() {
		switch r := recover().(type) {
		case nil:
		case failure:
			err = r.err
		default:
			panic(r)
		}
	}()
	all[i].run(p)
	return nil, nil
}

// specials are in special_*_test.go.
var specials = slices.Concat(openSpecials, listSpecials, nameSpecials, dataSpecials, raceSpecials)

func (c *client) checkSpecials(t *testing.T, specials []special) {
	for _, s := range specials {
		t.Run(s.name, func(t *testing.T) {
			in := specialRequest{Name: s.name, Dir: c.mount, Elsewhere: c.reference, Long: c.exhaustive, Version42: c.version == version42}
			if err := c.guest.Call(t.Context(), "special", in, nil, nil); err != nil {
				t.Error(err)
			}
			if !c.exhaustive {
				return
			}
			// The reference is a correct file system: if the check fails there, the check is wrong.
			in.Dir = c.reference
			if err := c.guest.Call(t.Context(), "special", in, nil, nil); err != nil {
				t.Errorf("on the local file system: %v", err)
			}
		})
	}
}
