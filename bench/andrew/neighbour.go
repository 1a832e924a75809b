package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"bfsd/internal/client/nfsclient"
	"bfsd/nfs/nfs3"
)

// neighbour is a colleague on the prober's machine. At each step it creates a file in homeDir, and
// lists the next directory of the work, like a slow ls -lR. It has its own goroutine, so that the
// prober misses no pause.
type neighbour struct {
	client   *nfsclient.Client
	home     nfs3.FH
	unlisted []nfs3.FH // the rest of this pass through the tree, the next one last
}

// startNeighbour takes at least one step. stop waits for the current one.
func startNeighbour(ctx context.Context, e *endpoint, interval time.Duration) (stop func() error, err error) {
	client, root, err := e.library(ctx)
	if err != nil {
		return nil, err
	}
	home, err := client.Lookup(ctx, root, homeDir)
	if err != nil {
		return nil, errors.Join(err, client.Close())
	}
	n := &neighbour{client: client, home: home.Object}
	enough, ended := make(chan struct{}), make(chan error, 1)
	go func() { ended <- n.run(ctx, enough, interval) }()
	return func() error {
		close(enough)
		err := <-ended
		return errors.Join(err, client.Close())
	}, nil
}

func (n *neighbour) run(ctx context.Context, enough <-chan struct{}, interval time.Duration) error {
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for step := 0; ; step++ {
		_, err := n.client.WriteFile(ctx, n.home, fmt.Sprint("note", step), nil, 0o644)
		if err == nil {
			err = n.listNext(ctx)
		}
		if err != nil {
			return fmt.Errorf("step %d of the neighbour: %w", step, err)
		}
		select {
		case <-tick.C:
		case <-enough:
			return nil
		}
	}
}

func (n *neighbour) listNext(ctx context.Context) error {
	dir := n.home
	if last := len(n.unlisted) - 1; last >= 0 {
		dir = n.unlisted[last]
		n.unlisted = n.unlisted[:last]
	}
	entries, err := n.client.ReadDirAll(ctx, dir)
	status, _ := nfsclient.Status(err)
	if status == nfs3.ErrStale || status == nfs3.ErrNoEnt || status == nfs3.ErrBadCookie {
		return nil // the workload has removed or changed the directory
	}
	for _, e := range entries {
		isDir := e.Object != nil && e.Attr != nil && e.Attr.Type == nfs3.TypeDir
		if isDir && e.Name != "." && e.Name != ".." {
			n.unlisted = append(n.unlisted, e.Object)
		}
	}
	return err
}
