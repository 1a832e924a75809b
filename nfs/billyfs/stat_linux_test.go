package billyfs

import (
	"archive/tar"
	"syscall"
	"testing"
	"time"

	"bfsd/fsstate/fsop"
)

func TestSysHasWhatStatWouldGive(t *testing.T) {
	info := &Info{Base: "disk", Attr: fsop.Attr{
		Type: fsop.TypeBlock, Mode: 0o4640, Nlink: 2, UID: 3, GID: 4, Size: 5, Used: 4097, Major: 259, Minor: 300, Ino: 1 << 40,
		Atime: -1, Mtime: 2e9, Ctime: 3e9 + 4,
	}}
	s := info.Sys().(*syscall.Stat_t)
	if s.Mode != syscall.S_IFBLK|0o4640 || s.Nlink != 2 || s.Size != 5 || s.Blocks != 9 || s.Ino != 1<<40 || s.Mtim.Nano() != 2e9 {
		t.Errorf("got %+v", s)
	}
	h := must(tar.FileInfoHeader(info, ""))
	sameTimes := h.AccessTime.Equal(time.Unix(0, -1)) && h.ChangeTime.Equal(time.Unix(3, 4))
	if h.Uid != 3 || h.Gid != 4 || h.Devmajor != 259 || h.Devminor != 300 || !sameTimes {
		t.Errorf("archive/tar finds %+v", h)
	}
}
