package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"time"

	"github.com/go-git/go-billy/v5/util"
	"golang.org/x/sync/errgroup"

	client "bfsd/files"
)

const (
	lifeSmall, lifeLarge = 3000, 4 << 20 // bytes of a file
	lifePerDirectory     = 50
	// writerPause keeps another user's share of a step's processor time small.
	writerPause = 50 * time.Millisecond
)

// user is a program that uses the cluster without NFS.
type user = *client.Cluster

func connect(ctx context.Context, config, key string) (user, error) {
	return client.Open(ctx, client.Options{Config: config, Key: key})
}

// fileSet is files of one size. Each worker has directories of its own.
type fileSet struct {
	name                 string
	count, size, workers int
}

func (s fileSet) files() amount { return amount{float64(s.count), "files"} }
func (s fileSet) mib() amount   { return amount{float64(s.count) * float64(s.size) / (1 << 20), "MiB"} }

// content fills a buffer with bytes that depend on a path, and do not compress.
func content(path string, buf []byte) []byte {
	var seed [32]byte
	copy(seed[:], path)
	_, _ = rand.NewChaCha8(seed).Read(buf) // never fails
	return buf
}

// each calls do for each file, with a buffer of its size.
func (s fileSet) each(ctx context.Context, do func(ctx context.Context, path string, buf []byte) error) error {
	g, ctx := errgroup.WithContext(ctx)
	for w := range s.workers {
		g.Go(func() (err error) {
			buf := make([]byte, s.size)
			for i := w; i < s.count && err == nil; i += s.workers {
				if ctx.Err() != nil { // changes outlast it
					return ctx.Err()
				}
				err = do(ctx, fmt.Sprintf("%s%d-%d/f%d", s.name, w, i/s.workers/lifePerDirectory, i), buf)
			}
			return err
		})
	}
	return g.Wait()
}

func (s fileSet) write(ctx context.Context, u user) (string, error) {
	return "", s.each(ctx, func(ctx context.Context, path string, buf []byte) error {
		return util.WriteFile(u.Billy(ctx, client.User{}), path, content(path, buf), 0o644)
	})
}

func (s fileSet) check(ctx context.Context, u user) (string, error) {
	return "", s.each(ctx, func(ctx context.Context, path string, buf []byte) error {
		got, err := fs.ReadFile(u.FS(ctx, client.User{}), path)
		if err == nil && !bytes.Equal(got, content(path, buf)) {
			return fmt.Errorf("file %s has wrong bytes", path)
		}
		return err
	})
}

func (s fileSet) remove(ctx context.Context, u user) (string, error) {
	return "", s.each(ctx, func(ctx context.Context, path string, _ []byte) error {
		return u.Billy(ctx, client.User{}).Remove(path)
	})
}

// besideWriter returns a job during which another user appends to a file.
func besideWriter(do func(context.Context) error) job {
	return func(ctx context.Context, u user) (string, error) {
		file, err := u.Billy(ctx, client.User{}).TempFile("", "other")
		if err != nil {
			return "", err
		}
		defer file.Close()
		done := make(chan error, 1)
		go func() { done <- do(ctx) }()
		data := content(file.Name(), make([]byte, lifeSmall))
		var longest time.Duration
		for {
			began := time.Now()
			if _, err := file.Write(data); err != nil {
				return "", errors.Join(err, <-done)
			}
			longest = max(longest, time.Since(began))
			select {
			case err := <-done:
				return fmt.Sprintf("; another user's longest call took %.2f s", longest.Seconds()), err
			case <-time.After(writerPause):
			}
		}
	}
}
