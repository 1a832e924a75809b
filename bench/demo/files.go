package main

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"bfsd/internal/client/nfsclient"
	"bfsd/nfs/nfs3"
)

const (
	fileSize    = 16 << 10
	filesBefore = 30  // a fault
	filesAfter  = 150 // enough to pass a checkpoint, where the replicas, too, notice a liar
)

// files writes numbered files through NFS, and checks them.
type files struct {
	addr         string
	acknowledged int // the server has confirmed that the files below this number are stable

	client *nfsclient.Client // nil: not mounted
	root   nfs3.FH
}

func fileName(n int) string { return fmt.Sprint("file-", n) }

func content(n int) []byte {
	data := make([]byte, fileSize)
	_, _ = rand.NewChaCha8(sha256.Sum256([]byte(fileName(n)))).Read(data) // never fails
	return data
}

// call runs do as a hard mount would: again after a lost connection, but not after an NFS error.
func (f *files) call(ctx context.Context, do func() error) (result error) {
	if err := retry(ctx, func() error {
		if result = f.mount(ctx); result == nil {
			result = do()
		}
		if _, answered := nfsclient.Status(result); answered {
			return nil
		}
		f.unmount()
		return result
	}); err != nil {
		return err
	}
	return result
}

func (f *files) mount(ctx context.Context) error {
	if f.client != nil {
		return nil
	}
	client, err := nfsclient.Dial(ctx, f.addr)
	if err != nil {
		return err
	}
	f.client = client.As(0, 0) // the owner of a new file system
	f.root, err = f.client.Mount(ctx, "/")
	return err
}

func (f *files) unmount() {
	if f.client != nil {
		f.client.Close()
		f.client = nil
	}
}

// writes describes the files of one act.
type writes struct {
	count   int
	longest time.Duration // for one file
}

// writeDuring writes without a break before, while and after fault runs.
func (f *files) writeDuring(ctx context.Context, fault func(context.Context) error) (w writes, err error) {
	defer f.unmount()
	var happened atomic.Bool
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error {
		for left := filesAfter; left > 0; w.count++ {
			if w.count == filesBefore {
				group.Go(func() error {
					defer happened.Store(true)
					return fault(ctx)
				})
			}
			began := time.Now()
			if err := f.writeNext(ctx); err != nil {
				return err
			}
			w.longest = max(w.longest, time.Since(began))
			if happened.Load() {
				left--
			}
		}
		return nil
	})
	err = group.Wait()
	return w, err
}

func (f *files) writeNext(ctx context.Context) error {
	n := f.acknowledged
	err := f.call(ctx, func() error {
		_, err := f.client.WriteFile(ctx, f.root, fileName(n), content(n), 0o644)
		return err
	})
	if err != nil {
		return fmt.Errorf("writing %s: %w", fileName(n), err)
	}
	f.acknowledged++
	return nil
}

// findings sorts the acknowledged files by what reading them gave.
type findings struct {
	intact         int
	missing, wrong []string
}

func (f findings) err() error {
	if len(f.missing)+len(f.wrong) == 0 {
		return nil
	}
	return fmt.Errorf("acknowledged files did not survive: missing %v, wrong %v", f.missing, f.wrong)
}

func (f *files) readBack(ctx context.Context) (found findings, err error) {
	defer f.unmount()
	for n := range f.acknowledged {
		var data []byte
		err := f.call(ctx, func() error {
			file, err := f.client.Lookup(ctx, f.root, fileName(n))
			if err == nil {
				data, err = f.client.ReadFile(ctx, file.Object)
			}
			return err
		})
		switch status, _ := nfsclient.Status(err); {
		case status == nfs3.ErrNoEnt:
			found.missing = append(found.missing, fileName(n))
		case err != nil:
			return found, fmt.Errorf("reading %s: %w", fileName(n), err)
		case !bytes.Equal(data, content(n)):
			found.wrong = append(found.wrong, fileName(n))
		default:
			found.intact++
		}
	}
	return found, nil
}
