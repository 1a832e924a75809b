package follow

import (
	"bufio"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"time"

	"bfsd/internal/base/resolve"
	"bfsd/replica/auth"
	"bfsd/replica/epoch"
	"bfsd/replica/transport"
)

// A connection carries one question and its answer. The answer has one link a line, and ends with
// an empty line, and a replica's claim (beginning.go). Each link must extend the chain of the one
// who asks, so a liar can send no more than the true chain and two lines.

// question says which links a member has. It travels in big-endian order.
type question struct {
	Cluster        auth.ClusterID
	Epoch, Missing uint64
}

const (
	// stepTimeout bounds the wait for a connection, for a question, and for each link.
	stepTimeout = 2 * time.Second
	// answerTimeout bounds the time for an answer. The next question goes on where that one broke off.
	answerTimeout = 5 * time.Second
)

// lacks returns the links of a chain that the member can add, in that order. Earlier ones come
// first, because they may name the operator of a later one.
func (q question) lacks(chain *epoch.Chain) (links []*epoch.Link) {
	first, last := chain.Missing(), chain.Epoch()
	if first < q.Missing && q.Missing <= min(last, q.Epoch) {
		links = slices.Clone(chain.Links()[:q.Missing-first])
		slices.Reverse(links)
	}
	if first <= q.Epoch && q.Epoch < last {
		links = append(links, chain.Links()[q.Epoch-first:]...)
	}
	return links
}

// Answer answers one question from anybody, and closes the connection. It is a
// transport.Config.Chain.
func (k *Keeper) Answer(conn net.Conn) {
	defer conn.Close()
	var q question
	_ = conn.SetDeadline(time.Now().Add(stepTimeout)) // an error means that it is closed
	if binary.Read(conn, binary.BigEndian, &q) != nil || q.Cluster != k.file.ID {
		return
	}
	_ = conn.SetDeadline(time.Now().Add(answerTimeout))
	var answer []byte
	for _, l := range q.lacks(k.Chain()) {
		answer = append(append(answer, l.Encode()...), '\n')
	}
	_, _ = conn.Write(slices.Concat(answer, []byte("\n"), k.claim())) // the other side asks again
}

// Serve hands out the chain on the peer port of a retired replica or a newcomer. When ctx ends, it
// closes the listener and returns.
func (k *Keeper) Serve(ctx context.Context, l net.Listener) {
	transport.ServeChain(ctx, l, k.Answer, k.log)
}

const untrustedAdvice = "if bfsd member list on an operator's machine shows a later epoch, copy cluster.toml from there and restart this member; if not, the sender is faulty"

// ask adopts what the replica at an address can add to the chain, even if its answer then fails.
func (k *Keeper) ask(ctx context.Context, dial transport.Dial, addr string) error {
	links, claim, err := k.fetch(ctx, dial, addr)
	if k.conflicts(addr, claim) {
		return fmt.Errorf("%s: %w", addr, errOtherBeginning)
	}
	if err = cmp.Or(k.adopt(links), err); err == nil {
		return nil
	}
	if errors.Is(err, epoch.ErrUntrusted) {
		k.warn("a change of replicas is refused", "from", addr, "err", err, "advice", untrustedAdvice)
	}
	return fmt.Errorf("%s: %w", addr, err)
}

func (k *Keeper) fetch(ctx context.Context, dial transport.Dial, addr string) (links []*epoch.Link, claim []byte, err error) {
	if dial == nil {
		resolve.Await(ctx, addr)
	}
	dialing, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	conn, err := transport.DialChain(dialing, dial, addr)
	if err != nil {
		return nil, nil, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	step := func() { _ = conn.SetDeadline(time.Now().Add(stepTimeout)) } // an error means that it is closed
	step()
	chain := k.Chain()
	if err := binary.Write(conn, binary.BigEndian, question{k.file.ID, chain.Epoch(), chain.Missing()}); err != nil {
		return nil, nil, err
	}
	lines := answerLines(conn)
	links, err = readAnswer(lines, chain, step)
	if err == nil && k.beginning.Load() != nil && lines.Scan() {
		claim = lines.Bytes()
	}
	return links, claim, err
}

// untrustedError is an epoch.ErrUntrusted with its link.
type untrustedError struct {
	error
	link *epoch.Link
}

func (e *untrustedError) Unwrap() error { return e.error }

func answerLines(r io.Reader) *bufio.Scanner {
	lines := bufio.NewScanner(r)
	lines.Buffer(nil, epoch.EncodedMax+1)
	return lines
}

// readAnswer returns the links that extend a chain, also with an error. It calls step after each.
func readAnswer(lines *bufio.Scanner, chain *epoch.Chain, step func()) (links []*epoch.Link, err error) {
	for lines.Scan() {
		if len(lines.Bytes()) == 0 {
			return links, nil
		}
		l, err := epoch.DecodeLink(lines.Bytes())
		if err != nil {
			return links, errors.New("its answer is not a chain") // err may quote any amount of it
		}
		next, err := chain.Extend(l)
		if untrusted(err) {
			return links, &untrustedError{err, l}
		}
		if err != nil {
			return links, err
		}
		if next == chain {
			return links, fmt.Errorf("it repeats the change to epoch %d", l.Change.Epoch)
		}
		chain, links = next, append(links, l)
		step()
	}
	return links, cmp.Or(lines.Err(), errors.New("it broke off, or belongs to another cluster"))
}
