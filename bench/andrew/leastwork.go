package main

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"

	"bfsd/internal/admin/bench/mounted"
	"bfsd/internal/admin/bench/workload"
	"bfsd/internal/test/loopback"
	"bfsd/replica/wire/pagehash"
)

// The least work is what a large write must cost on this machine if several replicas verify and keep
// it, without any protocol. A sender hashes each page, and sends it by TLS to each receiver. These
// hash it too, write it to a file, and sync after every syncBlocks. All buffers are reused.

const syncBlocks = 8

var leastWork = target{
	name: targetLeastWork, about: "no server: only the hashing, TLS and syncs that the replicas need for a large file",
	durability: durabilityUnknown,
	missing: func(o options) error {
		if o.Workload != workload.Sequential || o.Network != "" || o.Flush > 0 || o.Warm > 0 || o.Neighbour || o.mostMachines() > 1 {
			return errors.New("it only runs --workload sequential, without --network, --flush, --warm, --neighbour and --machines")
		}
		return nil
	},
}

// copies is a session whose files are those of the first receiver.
type copies struct {
	*workload.OSFS
	dir       string
	receivers int
}

func (b *benchmark) attachLeastWork() (session, func() error, error) {
	dir, err := mounted.MakeDirectory(b.options.dataDir(), "andrew-"+targetLeastWork+"-")
	if err != nil {
		return nil, nil, fmt.Errorf("make a directory for %s: %w", targetLeastWork, err)
	}
	return &copies{workload.NewSharedOSFS(""), dir, b.options.Replicas}, func() error { return os.RemoveAll(dir) }, nil
}

func (c *copies) root(receiver int) string { return filepath.Join(c.dir, strconv.Itoa(receiver)) }

func (c *copies) Run(ctx context.Context, w workload.Spec, tell func(workload.Mark)) (*workload.Measurement, error) {
	for i := range c.receivers {
		if err := c.Mkdir(c.root(i)); err != nil {
			return nil, err
		}
	}
	return workload.Run(ctx, c, c.root(0), w, tell)
}

// Verify compares every receiver's copy.
func (c *copies) Verify(ctx context.Context, w workload.Spec) (v workload.Verification, err error) {
	for i := 0; i < c.receivers && err == nil; i++ {
		v, err = workload.Verify(ctx, c.OSFS, c.root(i), w)
	}
	return v, err
}

// WriteStream implements workload.FileSystem.
func (c *copies) WriteStream(ctx context.Context, name string, blocks int, fill func(i int, block []byte), each workload.EachBlock) error {
	l, trust, err := listenPrivately()
	if err != nil {
		return err
	}
	defer l.Close()
	group, ctx := errgroup.WithContext(ctx)
	var links []net.Conn
	for i := range c.receivers {
		sent, received, err := connectPair(ctx, l, trust)
		if err != nil {
			group.Go(func() error { return err })
			return group.Wait()
		}
		links = append(links, sent)
		context.AfterFunc(ctx, func() { _ = errors.Join(sent.Close(), received.Close()) }) // the first error says more
		group.Go(func() error { return c.receive(received, filepath.Join(c.root(i), filepath.Base(name)), blocks) })
	}
	group.Go(func() error {
		return stream(ctx, blocks, each, inOrder(links, fill))
	})
	return group.Wait()
}

// inOrder returns a function for stream that sends a block over each link, after the block before.
func inOrder(links []net.Conn, fill func(i int, block []byte)) func(context.Context, int, []byte) error {
	turns := make([][streamParallel + 1]chan struct{}, len(links))
	for link := range turns {
		for i := range turns[link] {
			turns[link][i] = make(chan struct{}, 1)
		}
		turns[link][0] <- struct{}{}
	}
	return func(ctx context.Context, i int, block []byte) error {
		fill(i, block)
		hashPages(block)
		for link, conn := range links {
			select {
			case <-turns[link][i%len(turns[link])]:
			case <-ctx.Done():
				return ctx.Err()
			}
			if _, err := conn.Write(block); err != nil {
				return err
			}
			turns[link][(i+1)%len(turns[link])] <- struct{}{}
		}
		return nil
	}
}

func (c *copies) receive(from net.Conn, name string, blocks int) (err error) {
	f, err := os.Create(name)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	block := make([]byte, workload.BlockBytes)
	for i := 1; i <= blocks && err == nil; i++ {
		if _, err := io.ReadFull(from, block); err != nil {
			return err
		}
		hashPages(block)
		_, err = f.Write(block)
		if err == nil && (i%syncBlocks == 0 || i == blocks) {
			err = errors.Join(f.Sync(), c.Forget(name))
		}
	}
	return err
}

var noLabels [workload.BlockBytes / pagehash.PageSize * pagehash.LabelSize]byte

func hashPages(block []byte) { pagehash.Sum(noLabels[:], block) }

// listenPrivately listens on loopback with a new certificate, and returns what trusts only that.
func listenPrivately() (net.Listener, *tls.Config, error) {
	public, key, err := ed25519.GenerateKey(nil)
	if err != nil {
		return nil, nil, err
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), DNSNames: []string{targetLeastWork}, NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, key)
	if err != nil {
		return nil, nil, err
	}
	certificate, err := x509.ParseCertificate(der)
	if err != nil {
		return nil, nil, err
	}
	trust := &tls.Config{RootCAs: x509.NewCertPool(), ServerName: targetLeastWork}
	trust.RootCAs.AddCert(certificate)
	l, err := tls.Listen("tcp", net.JoinHostPort(loopback.Host(), "0"), &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}}})
	return l, trust, err
}

// connectPair returns both ends of a new connection.
func connectPair(ctx context.Context, l net.Listener, trust *tls.Config) (sent, received net.Conn, err error) {
	plain, err := new(net.Dialer).DialContext(ctx, "tcp", l.Addr().String())
	if err != nil {
		return nil, nil, err
	}
	received, err = l.Accept()
	if err != nil {
		return nil, nil, errors.Join(err, plain.Close())
	}
	return tls.Client(plain, trust), received, nil
}
