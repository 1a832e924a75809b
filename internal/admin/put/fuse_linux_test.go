package put

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"bfsd/internal/test/kit"
	"bfsd/internal/test/prereq"
)

// quirks make a FUSE mount differ from the directory that it shows.
type quirks struct {
	listsInodeZero bool
	ignoresCase    bool    // and, like vfat, calls a name with a colon invalid
	inode          *uint64 // of all files but directories, which then also have one time
	interrupts     bool    // calls often fail with EINTR
	falseHoles     bool    // files have no blocks, and SEEK_DATA finds nothing
}

// Opcodes of <linux/fuse.h>.
const (
	fuseLookup      = 1
	fuseForget      = 2
	fuseGetattr     = 3
	fuseReadlink    = 5
	fuseOpen        = 14
	fuseRead        = 15
	fuseStatfs      = 17
	fuseGetxattr    = 22
	fuseListxattr   = 23
	fuseInit        = 26
	fuseOpendir     = 27
	fuseReaddir     = 28
	fuseInterrupt   = 36
	fuseBatchForget = 42
	fuseLseek       = 46
)

// fuseServer shows a directory read-only, and lets the kernel cache neither names nor attributes.
// FUSE libraries would repair its quirks.
type fuseServer struct {
	*quirks
	paths []string       // by node id
	calls map[string]int // by opcode and file
}

// throughFUSE makes a mount of m.from the source. The mount is attached nowhere, so none outlives the test.
func (m *move) throughFUSE(q *quirks) {
	prereq.Root(m)
	device, err := unix.Open("/dev/fuse", unix.O_RDWR|unix.O_CLOEXEC, 0)
	if err != nil {
		prereq.Skip(m, "/dev/fuse", err)
	}
	config, err := unix.Fsopen("fuse", unix.FSOPEN_CLOEXEC)
	if err != nil {
		unix.Close(device)
		prereq.Skip(m, "a privileged container", err)
	}
	defer unix.Close(config)
	for key, value := range map[string]string{"fd": fmt.Sprint(device), "rootmode": "40000", "user_id": "0", "group_id": "0"} {
		kit.Must(m, unix.FsconfigSetString(config, key, value))
	}
	kit.Must(m, unix.FsconfigCreate(config))
	mount, err := unix.Fsmount(config, unix.FSMOUNT_CLOEXEC, unix.MOUNT_ATTR_RDONLY)
	kit.Must(m, err)
	server := &fuseServer{quirks: q, paths: []string{"", m.from}, calls: map[string]int{}}
	go server.serve(device)
	m.Cleanup(func() { unix.Close(mount) })
	m.mounted = fmt.Sprintf("/proc/self/fd/%d/", mount)
}

func (f *fuseServer) serve(device int) {
	defer unix.Close(device)
	request := make([]byte, 1<<17)
	for {
		n, err := unix.Read(device, request)
		if errors.Is(err, unix.EINTR) || errors.Is(err, unix.ENOENT) {
			continue
		}
		if err != nil { // unmounted
			return
		}
		opcode, unique := binary.NativeEndian.Uint32(request[4:]), binary.NativeEndian.Uint64(request[8:])
		if opcode == fuseForget || opcode == fuseBatchForget || opcode == fuseInterrupt {
			continue
		}
		var errno syscall.Errno
		body, err := f.answer(opcode, f.paths[binary.NativeEndian.Uint64(request[16:])], request[40:n])
		if errors.As(err, &errno) {
			body = nil
		}
		_, _ = unix.Write(device, pack(uint32(16+len(body)), -int32(errno), unique, body)) // the caller may have gone
	}
}

func pack(fields ...any) (b []byte) {
	for _, field := range fields {
		b, _ = binary.Append(b, binary.NativeEndian, field)
	}
	return b
}

func (f *fuseServer) answer(opcode uint32, path string, args []byte) ([]byte, error) {
	if f.interrupts && opcode != fuseInit && f.interruptsNow(opcode, path, args) {
		return nil, unix.EINTR
	}
	switch opcode {
	case fuseInit:
		return pack([]uint32{7, 31, 0, 0, 0, 4096}, [40]byte{}), nil
	case fuseLookup:
		return f.lookup(path, string(bytes.TrimRight(args, "\x00")))
	case fuseGetattr:
		attr, err := f.attr(path)
		return pack([16]byte{}, attr), err
	case fuseReadlink:
		target, err := os.Readlink(path)
		return []byte(target), err
	case fuseOpen, fuseOpendir:
		return make([]byte, 16), nil
	case fuseStatfs:
		return make([]byte, 80), nil
	case fuseLseek:
		if f.falseHoles {
			return nil, unix.ENXIO
		}
	case fuseListxattr:
		return nil, nil
	case fuseGetxattr:
		return nil, unix.ENODATA
	case fuseRead, fuseReaddir:
		offset, size := int(binary.NativeEndian.Uint64(args[8:])), int(binary.NativeEndian.Uint32(args[16:]))
		if opcode == fuseReaddir {
			return f.readdir(path, offset, size)
		}
		data, err := os.ReadFile(path)
		return data[min(offset, len(data)):min(offset+size, len(data))], err
	}
	return nil, unix.ENOSYS
}

// interruptsNow fails the first call of each kind for a file, and every third after it.
func (f *fuseServer) interruptsNow(opcode uint32, path string, args []byte) bool {
	call := fmt.Sprint(opcode, path)
	if opcode == fuseLookup {
		call += string(args)
	}
	f.calls[call]++
	return f.calls[call]%3 == 1
}

func (f *fuseServer) lookup(dir, name string) ([]byte, error) {
	if f.ignoresCase && strings.Contains(name, ":") {
		return nil, unix.EINVAL
	}
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		if f.ignoresCase && strings.EqualFold(e.Name(), name) {
			name = e.Name()
		}
	}
	path := filepath.Join(dir, name)
	attr, err := f.attr(path)
	node := slices.Index(f.paths, path)
	if node < 0 {
		node = len(f.paths)
		f.paths = append(f.paths, path)
	}
	return pack(uint64(node), [32]byte{}, attr), err
}

func (f *fuseServer) attr(path string) ([]byte, error) {
	var s unix.Stat_t
	err := unix.Lstat(path, &s)
	seconds := int64(s.Mtim.Sec) //nolint:unconvert // 32 bits on some systems
	if f.inode != nil && s.Mode&unix.S_IFMT != unix.S_IFDIR {
		s.Ino, seconds = *f.inode, 1e9
	}
	if f.falseHoles {
		s.Blocks = 0
	}
	return pack(s.Ino, s.Size, s.Blocks, []int64{seconds, seconds, seconds}, [12]byte{}, s.Mode, uint32(s.Nlink), s.Uid, s.Gid, [12]byte{}), err
}

func (f *fuseServer) readdir(path string, offset, size int) (page []byte, err error) {
	entries, err := os.ReadDir(path)
	for i := offset; i < len(entries); i++ {
		name, ino := entries[i].Name(), uint64(i+2)
		if f.listsInodeZero && i%2 == 1 {
			ino = 0
		}
		record := pack(ino, uint64(i+1), uint32(len(name)), uint32(unix.DT_UNKNOWN), []byte(name), make([]byte, -len(name)&7))
		if len(page)+len(record) > size {
			break
		}
		page = append(page, record...)
	}
	return page, err
}
