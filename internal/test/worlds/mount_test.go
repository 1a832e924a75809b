package worlds

import (
	"context"
	"time"

	"bfsd/internal/client/nfsclient"
	"bfsd/internal/test/world"
	"bfsd/nfs/nfs3"
)

// mount is the NFS client on a gateway's machine. It caches nothing, and any goroutine may use it.
// Paths begin at the users' directory.
type mount interface {
	// list returns the sizes of a directory's entries. A name that comes twice counts twice.
	list(ctx context.Context, dir string) (map[string]int, error)
	readFile(ctx context.Context, path string) ([]byte, error)
	// copy makes a new file like the one at a path, which has that content.
	copy(ctx context.Context, from string, content []byte, dir, name string) error
	remove(ctx context.Context, dir, name string) error
	// create makes an empty file.
	create(ctx context.Context, dir, name string, mode uint32) (nfs3.FH, error)
	chmod(ctx context.Context, path string, mode uint32) error
	rename(ctx context.Context, fromDir, fromName, dir, name string) error
	link(ctx context.Context, from, dir, name string) error
	open(ctx context.Context, r register) (f openFile, changed stamp, err error)
	// become sets the user of all later calls. None may be in flight.
	become(uid uint32)
	// reorderings rises whenever calls may have left in another order than they were made in.
	reorderings() int64
}

// openFile reads and writes a file, by default its beginning. Only writeAt is safe for concurrent use.
type openFile interface {
	read(ctx context.Context, size int) (data []byte, changed stamp, err error)
	readAt(ctx context.Context, offset, size int) (data []byte, changed stamp, err error)
	write(ctx context.Context, data []byte) (before, after stamp, err error)
	// writeAt is one WRITE, whose count may be short.
	writeAt(ctx context.Context, offset int, data []byte) (count int, err error)
	size(ctx context.Context) (int, error)
	truncate(ctx context.Context) error
	close(ctx context.Context) error
}

// stamp is a file's mtime, in nanoseconds. Each write raises it.
type stamp int64

// untold stands for a stamp that the protocol does not return.
const untold stamp = -1

func stampOf(t nfs3.Time) stamp { return stamp(t.Sec)*stamp(time.Second) + stamp(t.Nsec) }

// mount3 speaks NFS 3. It does not reconnect, so its gateway must stay up.
type mount3 struct {
	gateway *world.Gateway
	client  *nfsclient.Client
	root    nfs3.FH
}

func newMount3(g *world.Gateway) *mount3 {
	c, root := g.Mount()
	return &mount3{g, c, root}
}

func (m *mount3) String() string { return "NFS 3 at " + m.gateway.Name }

func (m *mount3) become(uid uint32) { m.client = m.client.As(uid, uid) }

func (*mount3) reorderings() int64 { return 0 }

func (m *mount3) list(ctx context.Context, dir string) (map[string]int, error) {
	found, err := m.client.Walk(ctx, m.root, dir)
	if err != nil {
		return nil, err
	}
	entries, err := m.client.ReadDirAll(ctx, found.Object)
	sizes := map[string]int{}
	for _, e := range entries {
		if e.Name != "." && e.Name != ".." {
			sizes[e.Name] += int(e.Attr.Size)
		}
	}
	return sizes, err
}

func (m *mount3) readFile(ctx context.Context, path string) ([]byte, error) {
	found, err := m.client.Walk(ctx, m.root, path)
	if err != nil {
		return nil, err
	}
	return m.client.ReadFile(ctx, found.Object)
}

func (m *mount3) copy(ctx context.Context, _ string, content []byte, dir, name string) error {
	found, err := m.client.Walk(ctx, m.root, dir)
	if err == nil {
		_, err = m.client.WriteFile(ctx, found.Object, name, content, 0o644)
	}
	return err
}

func (m *mount3) remove(ctx context.Context, dir, name string) error {
	found, err := m.client.Walk(ctx, m.root, dir)
	if err == nil {
		_, err = m.client.Remove(ctx, found.Object, name)
	}
	return err
}

func (m *mount3) create(ctx context.Context, dir, name string, mode uint32) (nfs3.FH, error) {
	found, err := m.client.Walk(ctx, m.root, dir)
	if err != nil {
		return nil, err
	}
	made, err := m.client.Create(ctx, found.Object, name, nfs3.Guarded, nfs3.Sattr{Mode: &mode})
	if err != nil {
		return nil, err
	}
	return made.Object, nil
}

func (m *mount3) chmod(ctx context.Context, path string, mode uint32) error {
	found, err := m.client.Walk(ctx, m.root, path)
	if err == nil {
		_, err = m.client.SetAttr(ctx, found.Object, nfs3.Sattr{Mode: &mode}, nil)
	}
	return err
}

func (m *mount3) rename(ctx context.Context, fromDir, fromName, dir, name string) error {
	from, to, err := m.walkBoth(ctx, fromDir, dir)
	if err == nil {
		_, err = m.client.Rename(ctx, from, fromName, to, name)
	}
	return err
}

func (m *mount3) link(ctx context.Context, from, dir, name string) error {
	file, to, err := m.walkBoth(ctx, from, dir)
	if err == nil {
		_, err = m.client.Link(ctx, file, to, name)
	}
	return err
}

func (m *mount3) walkBoth(ctx context.Context, first, second string) (a, b nfs3.FH, err error) {
	from, err := m.client.Walk(ctx, m.root, first)
	if err != nil {
		return nil, nil, err
	}
	to, err := m.client.Walk(ctx, m.root, second)
	if err != nil {
		return nil, nil, err
	}
	return from.Object, to.Object, nil
}

func (m *mount3) open(_ context.Context, r register) (openFile, stamp, error) {
	return file3{m.client, r.handle}, untold, nil
}

type file3 struct {
	client *nfsclient.Client
	handle nfs3.FH
}

func (f file3) read(ctx context.Context, size int) ([]byte, stamp, error) {
	return f.readAt(ctx, 0, size)
}

func (f file3) readAt(ctx context.Context, offset, size int) ([]byte, stamp, error) {
	res, err := f.client.Read(ctx, f.handle, uint64(offset), uint32(size))
	if err != nil {
		return nil, untold, err
	}
	return res.Data, stampOf(res.Attr.Mtime), nil
}

func (f file3) write(ctx context.Context, data []byte) (before, after stamp, err error) {
	res, err := f.client.Write(ctx, f.handle, 0, data, nfs3.FileSync)
	if err != nil {
		return untold, untold, err
	}
	return stampOf(res.Wcc.Before.Mtime), stampOf(res.Wcc.After.Mtime), nil
}

func (f file3) writeAt(ctx context.Context, offset int, data []byte) (int, error) {
	res, err := f.client.Write(ctx, f.handle, uint64(offset), data, nfs3.Unstable)
	if err != nil {
		return 0, err
	}
	return int(res.Count), nil
}

func (f file3) size(ctx context.Context) (int, error) {
	res, err := f.client.GetAttr(ctx, f.handle)
	if err != nil {
		return 0, err
	}
	return int(res.Attr.Size), nil
}

func (f file3) truncate(ctx context.Context) error {
	_, err := f.client.SetAttr(ctx, f.handle, nfs3.Sattr{Size: new(uint64)}, nil)
	return err
}

func (file3) close(context.Context) error { return nil }
