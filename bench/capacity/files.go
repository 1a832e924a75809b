package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"bfsd/internal/client/nfsclient"
	"bfsd/nfs/nfs3"
)

const (
	pageSize = 4096
	fileMost = 256 << 20
	piece    = 8 << 20 // written or read at a time
	// readsAtOnce is how many calls read a large file at a time, as with a kernel client.
	readsAtOnce = 2
	// besidesFiles is how many files are read beside small calls.
	besidesFiles = 4
)

// files are large files whose content is a function of its place, and of the changes made since.
type files struct {
	nfs     *nfsclient.Client
	root    nfs3.FH
	handles []nfs3.FH
	count   int
	size    int                 // of each, in whole pieces
	random  int                 // bytes of each page; the rest are zeros
	written map[int]uint64      // by file: how often
	changed map[[2]int][]change // by file and page
	buf     []byte
	got     []byte // reused, because the collections of this process would count as the cluster's time
}

// change is a write to a part of a page.
type change struct {
	at   int
	data []byte
}

// page appends the content of a page.
func (f *files) page(b []byte, file, page int) []byte {
	var seed [32]byte
	binary.BigEndian.PutUint64(seed[:], uint64(file))
	binary.BigEndian.PutUint64(seed[8:], uint64(page))
	binary.BigEndian.PutUint64(seed[16:], f.written[file])
	start := len(b)
	b = append(b, make([]byte, pageSize)...)
	_, _ = rand.NewChaCha8(seed).Read(b[start : start+f.random]) // never fails
	for _, c := range f.changed[[2]int{file, page}] {
		copy(b[start+c.at:], c.data)
	}
	return b
}

// pages returns the content of some pages.
func (f *files) pages(file, first, count int) []byte {
	f.buf = f.buf[:0]
	for i := range count {
		f.buf = f.page(f.buf, file, first+i)
	}
	return f.buf
}

// mount finds the files through a client. A cluster that was made from a backup has other handles.
func (f *files) mount(ctx context.Context, client *nfsclient.Client) (err error) {
	if f.root, err = client.Mount(ctx, "/"); err != nil {
		return err
	}
	for i := range f.handles {
		found, err := client.Lookup(ctx, f.root, fmt.Sprint("file", i))
		if err != nil {
			return err
		}
		f.handles[i] = found.Object
	}
	f.nfs = client
	return nil
}

// write gives the first files a new content.
func (f *files) write(ctx context.Context, count int) error {
	maps.DeleteFunc(f.changed, func(at [2]int, _ []change) bool { return at[0] < count })
	for i := range count {
		if f.written[i]++; i == len(f.handles) {
			made, err := f.nfs.Create(ctx, f.root, fmt.Sprint("file", i), nfs3.Unchecked, nfs3.Sattr{})
			if err != nil {
				return err
			}
			f.handles = append(f.handles, made.Object)
		}
		for at := 0; at < f.size; at += piece {
			if err := f.nfs.WriteAt(ctx, f.handles[i], uint64(at), f.pages(i, at/pageSize, piece/pageSize)); err != nil {
				return err
			}
		}
	}
	return nil
}

// reads calls for some pages at random places.
func (f *files) reads(ctx context.Context, calls int) (string, error) {
	return latencies(calls, func() error {
		file, first, count := rand.IntN(f.count), rand.IntN(f.size/pageSize-16), 1+rand.IntN(16)
		return f.verify(ctx, file, first, count)
	})
}

func (f *files) verify(ctx context.Context, file, first, count int) error {
	f.got = slices.Grow(f.got[:0], count*pageSize)
	got := f.got[:count*pageSize]
	clear(got) // so that a short read cannot pass
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(readsAtOnce)
	for at := 0; at < len(got); at += nfsclient.IOSize {
		g.Go(func() error {
			_, err := f.nfs.ReadAt(ctx, f.handles[file], got[at:min(at+nfsclient.IOSize, len(got))], uint64(first*pageSize+at))
			return err
		})
	}
	if err := g.Wait(); err != nil {
		return err
	}
	if !bytes.Equal(got, f.pages(file, first, count)) {
		return fmt.Errorf("file %d has wrong bytes between page %d and %d", file, first, first+count)
	}
	return nil
}

// verifyFiles reads the first files.
func (f *files) verifyFiles(ctx context.Context, count int) (err error) {
	for at := 0; at < count*f.size && err == nil; at += piece {
		err = f.verify(ctx, at/f.size, at%f.size/pageSize, piece/pageSize)
	}
	return err
}

// changes writes into pages at random places, and reads them again.
func (f *files) changes(ctx context.Context, calls int) (string, error) {
	said, err := latencies(calls, func() error {
		file, page, c := rand.IntN(f.count), rand.IntN(f.size/pageSize), change{at: rand.IntN(pageSize - 100), data: make([]byte, 1+rand.IntN(100))}
		for i := range c.data {
			c.data[i] = byte(rand.Uint32())
		}
		key := [2]int{file, page}
		f.changed[key] = append(f.changed[key], c)
		return f.nfs.WriteAt(ctx, f.handles[file], uint64(page*pageSize+c.at), c.data)
	})
	for key := range f.changed {
		if err == nil {
			err = f.verify(ctx, key[0], key[1], 1)
		}
	}
	return said, err
}

// besides reads whole files while another user makes small calls.
func (f *files) besides(ctx context.Context, addr string) (string, error) {
	other, err := nfsclient.Dial(ctx, addr)
	if err != nil {
		return "", err
	}
	defer other.Close()
	read := make(chan error, 1)
	began := time.Now()
	count := min(f.count, besidesFiles)
	go func() { read <- f.verifyFiles(ctx, count) }()
	var took []time.Duration
	for n := 0; ; n++ {
		select {
		case err := <-read:
			return fmt.Sprintf("%.0f MiB/s; small calls: %s", float64(count*f.size>>20)/time.Since(began).Seconds(), percentiles(took)), err
		default:
		}
		call := time.Now()
		name := fmt.Sprint("small", n)
		_, err1 := other.Create(ctx, f.root, name, nfs3.Unchecked, nfs3.Sattr{})
		took = append(took, time.Since(call))
		call = time.Now()
		_, err2 := other.Lookup(ctx, f.root, name)
		took = append(took, time.Since(call))
		if err := errors.Join(err1, err2); err != nil {
			return "", errors.Join(err, <-read)
		}
	}
}

func latencies(calls int, call func() error) (string, error) {
	var took []time.Duration
	for range calls {
		began := time.Now()
		if err := call(); err != nil {
			return "", err
		}
		took = append(took, time.Since(began))
	}
	return percentiles(took), nil
}

func percentiles(took []time.Duration) string {
	slices.Sort(took)
	return fmt.Sprintf("median %.1f ms, 99 %% %.1f ms", took[len(took)/2].Seconds()*1000, took[len(took)*99/100].Seconds()*1000)
}
