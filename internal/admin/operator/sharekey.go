package operator

import (
	"bytes"
	"context"
	"errors"
	"os"
	"time"

	"bfsd/internal/base/ctxtime"
	"bfsd/internal/base/exit"
	"bfsd/internal/cluster/clusterdir"
	"bfsd/replica/auth"
)

// keyPause is how long a key that was given away is left to the others.
const keyPause = time.Second

// ShareKey makes the operator give its key to each process on this machine that asks for it, and
// take it back afterwards. Calls wait meanwhile. From now on they must be read-only, because one
// that loses the key is sent again.
func (o *Operator) ShareKey() {
	ctx, cancel := context.WithCancel(o.ctx)
	s := &sharedKey{current: make(chan group), cancel: cancel, ended: make(chan struct{})}
	s.keys = o.keys
	s.keyText, _ = os.ReadFile(o.keyFile) // after an error, redial reads the key again
	first := o.client
	unlock := o.unlockKey
	o.client = s
	o.unlockKey = func() {}
	go func() {
		defer close(s.ended)
		s.err = s.run(ctx, o, first, unlock)
	}()
}

// sharedKey is a group whose connection comes and goes with the key. The goroutine of run owns
// both, so it gives way even while the command is blocked, as by a full pipe.
type sharedKey struct {
	current chan group // yields the connection while there is one
	cancel  func()
	ended   chan struct{}
	err     error // why run has ended; valid once ended is closed

	keys    *auth.Keyring
	keyText []byte // of the file that keys came from
}

func (s *sharedKey) run(ctx context.Context, o *Operator, connection group, unlock func()) error {
	for {
		s.offer(ctx, interruptible(connection), o.keyFile)
		unlock()
		var err error
		unlock, err = o.retakeKey(ctx)
		if err != nil {
			return err
		}
		connection, err = s.redial(o)
		if err != nil {
			unlock()
			return err
		}
	}
}

// redial connects again. The command that had the key may have replaced it. An unchanged file is not
// opened again, which is slow if it is encrypted.
func (s *sharedKey) redial(o *Operator) (group, error) {
	text, err := os.ReadFile(o.keyFile)
	if err != nil {
		return nil, err
	}
	if !bytes.Equal(text, s.keyText) {
		identity, err := o.options.ReadKey(o.keyFile)
		if err != nil {
			return nil, err
		}
		s.keys, err = o.Cluster.Keyring(identity)
		if err != nil {
			return nil, err
		}
		s.keyText = text
	}
	return o.dialReplicas(s.keys)
}

// offer lets calls use a connection until another process wants the key, and then closes it.
func (s *sharedKey) offer(ctx context.Context, connection group, keyFile string) {
	defer connection.Close()
	look := time.Tick(clusterdir.KeyWantedPoll)
	for {
		select {
		case s.current <- connection:
		case <-ctx.Done():
			return
		case <-look:
			if clusterdir.KeyWanted(keyFile) {
				return
			}
		}
	}
}

func (o *Operator) retakeKey(ctx context.Context) (unlock func(), err error) {
	for {
		if !ctxtime.Sleep(ctx, keyPause) {
			return nil, ctx.Err()
		}
		unlock, err = lockKey(ctx, o.keyFile, o.options.Timeout)
		if !errors.Is(err, clusterdir.ErrKeyBusy) {
			return unlock, err
		}
	}
}

// Invoke implements group.
func (s *sharedKey) Invoke(ctx context.Context, op []byte, readOnly bool) ([]byte, error) {
	for {
		select {
		case connection := <-s.current:
			result, err := connection.Invoke(ctx, op, readOnly)
			if !errors.Is(err, errKeyGiven) {
				return result, err
			}
		case <-s.ended:
			return nil, s.err
		case <-ctx.Done():
			if errors.Is(ctx.Err(), context.DeadlineExceeded) {
				return nil, exit.With(exit.NoQuorum, errKeyGiven)
			}
			return nil, ctx.Err()
		}
	}
}

// Close implements group.
func (s *sharedKey) Close() {
	s.cancel()
	<-s.ended
}

var errKeyGiven = errors.New("another command uses the key")

// closable is a group whose calls end with errKeyGiven when it is closed.
type closable struct {
	group
	open   context.Context
	cancel func()
}

func interruptible(g group) closable {
	open, cancel := context.WithCancel(context.Background())
	return closable{g, open, cancel}
}

// Invoke implements group.
func (c closable) Invoke(ctx context.Context, op []byte, readOnly bool) ([]byte, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(c.open, cancel)()
	result, err := c.group.Invoke(ctx, op, readOnly)
	if err != nil && c.open.Err() != nil {
		return nil, errKeyGiven
	}
	return result, err
}

// Close implements group.
func (c closable) Close() {
	c.cancel()
	c.group.Close()
}
