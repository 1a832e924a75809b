package leastchange

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"sync"
	"syscall"
)

// peersVariable makes a process a replica. It lists the addresses of those with lower numbers.
const peersVariable = "BFSD_LEAST_CHANGE"

// The log is written beforehand, so that a sync changes no metadata.
const (
	logBytes    = 16 << 20
	recordBytes = 1 << 10
)

// Agent does not return in a process of Start.
func Agent() {
	peers, isReplica := os.LookupEnv(peersVariable)
	if !isReplica {
		return
	}
	r := &replica{changes: map[uint32]change{}}
	if err := r.run(strings.Fields(peers)); err != nil {
		fmt.Fprintln(os.Stderr, "least change:", err)
		os.Exit(1)
	}
	os.Exit(0)
}

type replica struct {
	links [replicas + 1]net.Conn // nil: to itself
	log   *os.File

	mu      sync.Mutex
	changes map[uint32]change
}

type change struct {
	proposed bool
	votes    int // of the other replicas
}

func (c change) prepared() bool { return c.proposed && c.votes >= quorum-1 }

func (r *replica) run(earlier []string) error {
	if err := r.makeLog(); err != nil {
		return err
	}
	if err := r.connect(earlier); err != nil {
		return err
	}
	ended := make(chan error, len(r.links))
	for from, link := range r.links {
		if link != nil {
			go func() { ended <- receive(link, func(m *message) error { return r.handle(from, m) }) }()
		}
	}
	return <-ended
}

func (r *replica) makeLog() (err error) {
	if r.log, err = os.Create("log"); err != nil {
		return err
	}
	page := make([]byte, 4096) // after larger writes, each sync would write a large folio
	for range logBytes / len(page) {
		if _, err := r.log.Write(page); err != nil {
			return err
		}
	}
	return r.log.Sync()
}

func (r *replica) connect(earlier []string) error {
	l, err := inheritListener()
	if err != nil {
		return err
	}
	defer l.Close()
	for id, addr := range earlier {
		if r.links[id], err = dial(addr, len(earlier)); err != nil {
			return err
		}
	}
	for range replicas - len(earlier) {
		link, err := l.Accept()
		if err != nil {
			return err
		}
		var from [1]byte
		if _, err := io.ReadFull(link, from[:]); err != nil {
			return err
		}
		r.links[from[0]] = link
	}
	return nil
}

func inheritListener() (net.Listener, error) {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	template := new(x509.Certificate)
	cert, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, err
	}
	l, err := net.FileListener(os.NewFile(3, "listener"))
	if err != nil {
		return nil, err
	}
	return tls.NewListener(l, &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{cert}, PrivateKey: key}}}), nil
}

// handle takes a request, a proposal or a vote. Writes fail only when the group ends.
func (r *replica) handle(from int, m *message) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	before := r.changes[m.number()]
	c := before
	if from != client {
		c.votes++
	}
	if from == client || from == primary {
		c.proposed = true
		for _, peer := range r.links[:replicas] {
			if peer != nil {
				_, _ = peer.Write(m[:])
			}
		}
	}
	r.changes[m.number()] = c
	if before.prepared() || !c.prepared() {
		return nil
	}
	if _, err := r.log.WriteAt(m[:], int64(m.number())*recordBytes%logBytes); err != nil {
		return err
	}
	if err := syscall.Fdatasync(int(r.log.Fd())); err != nil {
		return err
	}
	_, _ = r.links[client].Write(m[:])
	return nil
}
