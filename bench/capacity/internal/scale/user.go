package scale

import (
	"context"
	"fmt"
	"math/rand/v2"
	"path"
	"time"

	"golang.org/x/sync/errgroup"

	"bfsd/internal/client/nfsclient"
	"bfsd/nfs/nfs3"
)

// inFlight is how many calls a user makes at a time.
const inFlight = 16

// user is an NFS client of the gateway.
type user struct {
	*nfsclient.Client
	root nfs3.FH
}

func (c *cluster) mount(ctx context.Context) (*user, error) {
	conn, err := c.network.Dial(ctx, nfsAddress)
	if err != nil {
		return nil, err
	}
	client := nfsclient.New(conn)
	root, err := client.Mount(ctx, "/")
	if err != nil {
		client.Close()
		return nil, err
	}
	return &user{client, root}, nil
}

func (u *user) find(ctx context.Context, name string) (nfs3.FH, error) {
	found, err := u.Walk(ctx, u.root, name)
	if err != nil {
		return nil, fmt.Errorf("find %s: %w", name, err)
	}
	return found.Object, nil
}

func (u *user) read(ctx context.Context, name string) ([]byte, error) {
	file, err := u.find(ctx, name)
	if err != nil {
		return nil, err
	}
	return u.ReadFile(ctx, file)
}

// probeFile exists before any snapshot, so that a restore leaves its handle valid.
const probeFile = "probe"

// probe changes a file ten times a second until done, and returns the longest call's time.
func (u *user) probe(ctx context.Context, done <-chan struct{}) (longest time.Duration, err error) {
	file, err := u.find(ctx, probeFile)
	for err == nil {
		began := time.Now()
		err = u.WriteAt(ctx, file, 0, []byte(began.String()))
		longest = max(longest, time.Since(began))
		select {
		case <-done:
			return longest, err
		case <-time.After(100 * time.Millisecond):
		}
	}
	return longest, fmt.Errorf("another client's write: %w", err)
}

// each calls do for 0 to n-1, several at a time, until one fails.
func each(ctx context.Context, n int, do func(ctx context.Context, i int) error) error {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(inFlight)
	for i := 0; i < n && ctx.Err() == nil; i++ {
		g.Go(func() error { return do(ctx, i) })
	}
	return g.Wait()
}

// scribble overwrites pages at random places of files that have a size.
func (u *user) scribble(ctx context.Context, files []nfs3.FH, size uint64, pages int) error {
	const pageSize = 4096
	return each(ctx, pages, func(ctx context.Context, i int) error {
		source := rand.NewChaCha8([32]byte{byte(i), byte(i >> 8), byte(i >> 16), byte(i >> 24)})
		page := make([]byte, pageSize)
		_, _ = source.Read(page) // never fails
		r := rand.New(source)
		return u.WriteAt(ctx, files[r.IntN(len(files))], r.Uint64N(size/pageSize)*pageSize, page)
	})
}

// removeAll is rm -r of a directory.
func (u *user) removeAll(ctx context.Context, name string) error {
	parent, err := u.find(ctx, path.Dir(name))
	if err != nil {
		return err
	}
	dir, err := u.find(ctx, name)
	if err != nil {
		return err
	}
	entries, err := u.ReadDirAll(ctx, dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		switch {
		case e.Name == "." || e.Name == "..":
		case e.Attr.Type == nfs3.TypeDir:
			err = u.removeAll(ctx, path.Join(name, e.Name))
		default:
			_, err = u.Remove(ctx, dir, e.Name)
		}
		if err != nil {
			return err
		}
	}
	_, err = u.Rmdir(ctx, parent, path.Base(name))
	return err
}
