package billyfs

import (
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path"
	"strings"
	"syscall"
	"testing"

	"github.com/go-git/go-billy/v5"
	"github.com/go-git/go-billy/v5/osfs"
	"github.com/go-git/go-billy/v5/util"

	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
)

func TestRandomHistoriesAgreeWithOSFS(t *testing.T) {
	tier.Slow(t)
	defer syscall.Umask(syscall.Umask(0o022))
	for i := range tier.Stretch[uint64](tier.Pick[uint64](25, 100), 1000) {
		seed := tier.Seed(t, 1) + i
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			files := empty(t)
			files.mount.BufferWrites = seed%2 == 0
			want, got := play(t, osfs.New(t.TempDir()), seed), play(t, must(files.Chroot("/")), seed)
			for i := range want {
				if got[i] != want[i] {
					t.Fatalf("%s\nosfs: %s\nbfsd: %s", strings.Join(want[:i], "\n"), want[i], got[i])
				}
			}
		})
	}
}

// history makes random calls, and logs their results.
type history struct {
	*rand.Rand
	fs   billy.Filesystem
	open []billy.File
	log  []string
}

func play(t *testing.T, f billy.Filesystem, seed uint64) []string {
	h := &history{Rand: rand.New(rand.NewPCG(seed, 0)), fs: f}
	for range 300 {
		if len(h.open) > 0 && h.IntN(2) == 0 {
			h.onFile(h.open[len(h.open)-1-h.IntN(min(4, len(h.open)))])
		} else {
			h.onPath(h.path(), h.path())
		}
	}
	for _, file := range h.open {
		h.note(file.Close(), "close")
	}
	kit.Must(t, util.Walk(f, ".", func(name string, info fs.FileInfo, err error) error {
		if err == nil && name != "." {
			data, err := util.ReadFile(f, name)
			h.note(err, name, describe(info), string(data))
		}
		return err
	}))
	return append(h.log, "end")
}

func (h *history) note(err error, what ...any) {
	if errno, ok := errors.AsType[syscall.Errno](err); ok {
		err = errno
	} else if errors.Is(err, fs.ErrClosed) {
		err = fs.ErrClosed
	}
	h.log = append(h.log, fmt.Sprint(what, err))
}

func (h *history) path() (p string) {
	for range 1 + h.IntN(5)/2 {
		p = path.Join(p, string(rune('a'+h.IntN(4))))
	}
	return p
}

func describe(infos ...fs.FileInfo) (text string) {
	for _, i := range infos {
		if i != nil {
			if text += fmt.Sprint(" ", i.Name(), i.Mode()); !i.IsDir() {
				text += fmt.Sprint(i.Size())
			}
		}
	}
	return text
}

// noteCreation logs a call that makes the directory dir first. If a broken link is in its way,
// os.MkdirAll says only that the link exists.
func (h *history) noteCreation(err error, dir string, what ...any) {
	for ; err != nil && dir != "."; dir = path.Dir(dir) {
		if second(h.fs.Lstat(dir)) == nil && second(h.fs.Stat(dir)) != nil {
			err = errors.New("broken link")
		}
	}
	h.note(err, what...)
}

func (h *history) onPath(p, q string) {
	switch h.IntN(12) {
	case 0:
		h.noteCreation(h.fs.MkdirAll(p, 0o755), p, "mkdir", p)
	case 1, 2:
		h.note(h.fs.Remove(p), "remove", p)
	case 3:
		if second(h.fs.Lstat(p)) == nil && p != q { // osfs would make q's parents for a missing file
			h.noteCreation(h.fs.Rename(p, q), path.Dir(q), "rename", p, q)
		}
	case 4:
		h.noteCreation(h.fs.Symlink(q, p), path.Dir(p), "symlink", q, p)
	case 5:
		target, err := h.fs.Readlink(p)
		h.note(err, "readlink", p, target)
	case 6:
		info, err := h.fs.Stat(p)
		h.note(err, "stat", p, describe(info))
		info, err = h.fs.Lstat(p)
		h.note(err, "lstat", p, describe(info))
	case 7:
		list, err := h.fs.ReadDir(p)
		h.note(err, "readdir", p, describe(list...))
	case 8:
		h.note(h.fs.(billy.Chmod).Chmod(p, 0o700|fs.FileMode(h.IntN(0o100))), "chmod", p)
	default:
		flag := h.IntN(3) | h.Int()&(os.O_CREATE|os.O_EXCL|os.O_TRUNC|os.O_APPEND)
		file, err := h.fs.OpenFile(p, flag, 0o666)
		if h.note(err, "open", p, flag); err != nil {
			return
		}
		if must(h.fs.Stat(p)).IsDir() { // offsets in directories depend on the disk's file system
			h.note(file.Close(), "close")
		} else {
			h.open = append(h.open, file)
		}
	}
}

func (h *history) onFile(f billy.File) {
	data, offset := []byte(strings.Repeat(fmt.Sprint(h.IntN(1000)), 1+h.IntN(9))), h.Int64N(60)
	switch h.IntN(12) {
	case 0:
		h.note(f.Close(), "close", f.Name())
	case 1:
		h.note(f.Truncate(offset-5), "truncate", f.Name(), offset-5)
	case 2, 3:
		at, err := f.Seek(offset-20, h.IntN(3))
		h.note(err, "seek", f.Name(), at)
	case 4, 5:
		n, err := f.Read(data)
		h.note(err, "read", f.Name(), data[:n])
	case 6, 7:
		n, err := f.ReadAt(data, offset)
		h.note(err, "readat", f.Name(), data[:n])
	default:
		n, err := f.Write(data)
		h.note(err, "write", f.Name(), n)
	}
}
