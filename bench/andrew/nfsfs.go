package main

import (
	"context"
	"fmt"
	"path"

	"bfsd/bench/internal/result"
	"bfsd/internal/admin/bench/workload"
	"bfsd/internal/client/nfsclient"
	"bfsd/nfs/nfs3"
)

// nfsFS is an NFS server accessed through the client in this process. It caches only the handles of visited
// directories, as any client must to have a working directory. It serves one run, with that run's context.
type nfsFS struct {
	ctx    context.Context
	client *nfsclient.Client
	dirs   map[string]nfs3.FH
}

// newNFSFS mounts the server's export.
func newNFSFS(ctx context.Context, e *endpoint) (*nfsFS, error) {
	client, root, err := e.library(ctx)
	if err != nil {
		return nil, err
	}
	return &nfsFS{ctx: ctx, client: client, dirs: map[string]nfs3.FH{"/": root}}, nil
}

// dir returns a directory's handle, and looks up unknown ones.
func (fs *nfsFS) dir(name string) (nfs3.FH, error) {
	if fh, ok := fs.dirs[name]; ok {
		return fh, nil
	}
	found, err := fs.lookup(name)
	if err != nil {
		return nil, err
	}
	fs.dirs[name] = found.Object
	return found.Object, nil
}

func (fs *nfsFS) Mkdir(name string) error {
	parent, err := fs.dir(path.Dir(name))
	if err != nil {
		return err
	}
	mode := uint32(0o755)
	made, err := fs.client.Mkdir(fs.ctx, parent, path.Base(name), nfs3.Sattr{Mode: &mode})
	if err == nil && made.Object != nil {
		fs.dirs[name] = made.Object
	}
	return err
}

func (fs *nfsFS) WriteFile(name string, data []byte) error {
	parent, err := fs.dir(path.Dir(name))
	if err != nil {
		return err
	}
	_, err = fs.client.WriteFile(fs.ctx, parent, path.Base(name), data, 0o644)
	return err
}

func (fs *nfsFS) Append(name string, data []byte) error {
	found, err := fs.stat(name)
	if err != nil {
		return err
	}
	return fs.client.WriteAt(fs.ctx, found.Object, found.Attr.Size, data)
}

func (fs *nfsFS) Remove(name string) error {
	parent, err := fs.dir(path.Dir(name))
	if err != nil {
		return err
	}
	_, err = fs.client.Remove(fs.ctx, parent, path.Base(name))
	return err
}

func (fs *nfsFS) ReadDir(name string) ([]string, error) {
	dir, err := fs.dir(name)
	if err != nil {
		return nil, err
	}
	entries, err := fs.client.ReadDirAll(fs.ctx, dir)
	if err != nil {
		return nil, err
	}
	var names []string
	for _, entry := range entries {
		if entry.Name != "." && entry.Name != ".." {
			names = append(names, entry.Name)
		}
	}
	return names, nil
}

func (fs *nfsFS) lookup(name string) (*nfs3.LookupRes, error) {
	parent, err := fs.dir(path.Dir(name))
	if err != nil {
		return nil, err
	}
	return fs.client.Lookup(fs.ctx, parent, path.Base(name))
}

// stat is lookup with the attributes, which it requests if need be: the RFC lets servers leave them out.
func (fs *nfsFS) stat(name string) (*nfs3.LookupRes, error) {
	found, err := fs.lookup(name)
	if err != nil || found.Attr != nil {
		return found, err
	}
	res, err := fs.client.GetAttr(fs.ctx, found.Object)
	found.Attr = &res.Attr
	return found, err
}

func (fs *nfsFS) Stat(name string) (workload.FileInfo, error) {
	found, err := fs.stat(name)
	if err != nil {
		return workload.FileInfo{}, err
	}
	return workload.FileInfo{Size: int64(found.Attr.Size), Dir: found.Attr.Type == nfs3.TypeDir}, nil
}

func (fs *nfsFS) ReadFile(name string) ([]byte, error) {
	found, err := fs.lookup(name)
	if err != nil {
		return nil, err
	}
	return fs.client.ReadFile(fs.ctx, found.Object)
}

// Build does the file-system work of a compiler without compiling: it reads the sources, writes prepared objects, reads
// them again and writes the program.
func (fs *nfsFS) Build(_ context.Context, dir string, w workload.Spec, tree *workload.SourceTree) error {
	for _, f := range tree.Files {
		if ext := path.Ext(f.Path); ext != ".h" && ext != "."+string(tree.Language) {
			continue
		}
		if _, err := fs.ReadFile(path.Join(dir, f.Path)); err != nil {
			return fmt.Errorf("read %s: %w", f.Path, err)
		}
	}
	for _, linking := range []bool{false, true} { // the objects, then the program
		outputs := result.Where(w.Outputs, func(o workload.Output) bool { return (path.Base(o.Path) == workload.Program) == linking })
		for _, o := range outputs {
			if err := fs.WriteFile(path.Join(dir, o.Path), o.Data); err != nil {
				return fmt.Errorf("write %s: %w", o.Path, err)
			}
		}
		for _, o := range result.Where(outputs, func(o workload.Output) bool { return path.Ext(o.Path) == ".o" }) {
			if _, err := fs.ReadFile(path.Join(dir, o.Path)); err != nil {
				return fmt.Errorf("read %s: %w", o.Path, err)
			}
		}
	}
	return nil
}

func (fs *nfsFS) RPCs() (uint64, bool) { return fs.client.Calls(), true }
