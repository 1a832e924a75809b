package worlds

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/buildbarn/go-xdr/pkg/protocols/nfsv4"

	"bfsd/internal/test/world"
	"bfsd/nfs/rpc"
	"bfsd/nfs/xdr"
)

// The codec is another project's, so that an error of ours cannot cancel itself out.
type (
	op     = nfsv4.NfsArgop4
	result = nfsv4.NfsResop4
)

const (
	sessionSlots = burstMax + 2 // no call of a burst waits for the clerk or for another writer's check

	// retryAfter is the pause before a new connection, and after NFS4ERR_DELAY.
	retryAfter = 100 * time.Millisecond
)

// session is the state of a client of NFS 4.2 at one gateway. It recovers as Linux does. A call
// without a reply is sent again with the same slot and sequence number, by a new connection. When
// a reply says that the server has restarted, the calls in flight end first. Then the client makes
// a new session and reclaims its open files.
//
// Channels guard what is held during a call, because waiting for a mutex stops simulated time.
type session struct {
	gateway   *world.Gateway
	owner     nfsv4.ClientOwner4
	dial      func(context.Context) (net.Conn, error)
	turn      chan struct{} // has one token: its holder may take slots
	slots     chan *slot    // the idle ones
	restarted atomic.Bool   // the next call must make a new session first
	trap      chan func()   // see loseReply
	uid       uint32        // of all calls
	disorders atomic.Int64  // see mount.reorderings

	// Only the holder of all slots changes these.
	clientID uint64
	id       [16]byte

	mu    sync.Mutex
	conn  *rpc.Client // nil: none
	files []*file4    // the open ones; only the holder of a slot changes them
}

type slot struct{ number, sequence uint32 }

// refusal is the status of a COMPOUND that has failed.
type refusal nfsv4.Nfsstat4

func (r refusal) Error() string { return nfsv4.Nfsstat4_name[nfsv4.Nfsstat4(r)] }

func refused(err error, status nfsv4.Nfsstat4) bool { return errors.Is(err, refusal(status)) }

// newSession returns that of the client on the gateway's machine. Before the first call, another
// client may replace owner and dial.
func newSession(g *world.Gateway) *session {
	s := &session{gateway: g, turn: make(chan struct{}, 1), slots: make(chan *slot, sessionSlots), trap: make(chan func())}
	s.owner = nfsv4.ClientOwner4{CoVerifier: [8]byte{1}, CoOwnerid: []byte(g.Name)}
	s.dial = func(ctx context.Context) (net.Conn, error) { return g.Machine.Start().Dial(ctx, g.NFS) }
	s.turn <- struct{}{}
	for number := range uint32(sessionSlots) {
		s.slots <- &slot{number: number}
	}
	s.restarted.Store(true)
	return s
}

// inSlot runs do with an idle slot. No recovery begins meanwhile, so stateids stay as they are.
// After NFS4ERR_DELAY it runs do again, which must therefore make one call.
func (s *session) inSlot(ctx context.Context, do func(*slot) error) error {
	return whileDelayed(ctx, func() error {
		l, err := s.takeSlot(ctx)
		if err != nil {
			return err
		}
		defer func() { s.slots <- l }()
		err = do(l)
		if refused(err, nfsv4.NFS4ERR_DELAY) {
			s.disorders.Add(1)
		}
		return err
	})
}

// call makes a call that needs no stateid.
func (s *session) call(ctx context.Context, ops ...op) (res []result, err error) {
	err = s.inSlot(ctx, func(l *slot) error {
		res, err = s.sequence(ctx, l, ops...)
		return err
	})
	return res, err
}

func whileDelayed(ctx context.Context, do func() error) error {
	for {
		err := do()
		if !refused(err, nfsv4.NFS4ERR_DELAY) || ctx.Err() != nil {
			return err
		}
		time.Sleep(retryAfter)
	}
}

func (s *session) takeSlot(ctx context.Context) (*slot, error) {
	<-s.turn
	defer func() { s.turn <- struct{}{} }()
	if s.restarted.Load() {
		if err := s.recover(ctx); err != nil {
			return nil, fmt.Errorf("making a session: %w", err)
		}
	}
	return <-s.slots, nil
}

// recover needs the turn.
func (s *session) recover(ctx context.Context) error {
	defer s.disorders.Add(1)
	var all [sessionSlots]*slot
	for i := range all {
		all[i] = <-s.slots
		defer func() { s.slots <- all[i] }()
	}
	err := s.create(ctx)
	for refused(err, nfsv4.NFS4ERR_STALE_CLIENTID) { // another restart came between its two calls
		err = s.create(ctx)
	}
	if err != nil {
		return err
	}
	for _, l := range all {
		l.sequence = 0
	}
	// The server asks for reclaims until they are complete. If it restarts once more meanwhile, it
	// says so again.
	defer s.restarted.Store(false)
	return s.reclaim(ctx, all[0])
}

// create is EXCHANGE_ID and CREATE_SESSION.
func (s *session) create(ctx context.Context) error {
	res, err := s.compound(ctx, &nfsv4.NfsArgop4_OP_EXCHANGE_ID{OpexchangeId: nfsv4.ExchangeId4args{
		EiaClientowner:  s.owner,
		EiaStateProtect: &nfsv4.StateProtect4A_SP4_NONE{},
	}})
	if err != nil {
		return err
	}
	client := res[0].(*nfsv4.NfsResop4_OP_EXCHANGE_ID).OpexchangeId.(*nfsv4.ExchangeId4res_NFS4_OK).EirResok4
	channel := nfsv4.ChannelAttrs4{
		CaMaxrequestsize: largeCall + 1024, CaMaxresponsesize: 1 << 20, CaMaxresponsesizeCached: 4096, CaMaxoperations: 16, CaMaxrequests: sessionSlots,
	}
	err = whileDelayed(ctx, func() error {
		res, err = s.compound(ctx, &nfsv4.NfsArgop4_OP_CREATE_SESSION{OpcreateSession: nfsv4.CreateSession4args{
			CsaClientid: client.EirClientid, CsaSequence: client.EirSequenceid, CsaFlags: nfsv4.CREATE_SESSION4_FLAG_PERSIST,
			CsaForeChanAttrs: channel, CsaBackChanAttrs: channel, CsaSecParms: []nfsv4.CallbackSecParms4{&nfsv4.CallbackSecParms4_AUTH_NONE{}},
		}})
		return err
	})
	if err != nil {
		return err
	}
	s.clientID = client.EirClientid
	s.id = res[0].(*nfsv4.NfsResop4_OP_CREATE_SESSION).OpcreateSession.(*nfsv4.CreateSession4res_NFS4_OK).CsrResok4.CsrSessionid
	return nil
}

// reclaim opens the open files again, with their locks. It needs all slots. A server that has never seen the earlier
// session refuses reclaims, and gets ordinary opens afterwards.
func (s *session) reclaim(ctx context.Context, l *slot) error {
	var lost []*file4
	for _, f := range s.files {
		err := f.reopen(ctx, l, &nfsv4.OpenClaim4_CLAIM_PREVIOUS{})
		if refused(err, nfsv4.NFS4ERR_NO_GRACE) {
			lost = append(lost, f)
		} else if err != nil {
			return err
		}
		if err := f.reclaimLock(ctx, l); err != nil {
			return err
		}
	}
	err := whileDelayed(ctx, func() error {
		_, err := s.sequence(ctx, l, &nfsv4.NfsArgop4_OP_RECLAIM_COMPLETE{})
		if refused(err, nfsv4.NFS4ERR_COMPLETE_ALREADY) { // Linux takes that for success
			return nil
		}
		return err
	})
	for _, f := range lost {
		err = errors.Join(err, f.reopen(ctx, l, &nfsv4.OpenClaim4_CLAIM_FH{}))
	}
	return err
}

// sequence makes the slot's next call, and returns the results after that of SEQUENCE.
func (s *session) sequence(ctx context.Context, l *slot, ops ...op) ([]result, error) {
	l.sequence++
	first := &nfsv4.NfsArgop4_OP_SEQUENCE{Opsequence: nfsv4.Sequence4args{
		SaSessionid: s.id, SaSequenceid: l.sequence, SaSlotid: l.number, SaHighestSlotid: sessionSlots - 1, SaCachethis: changes(ops),
	}}
	res, err := s.compound(ctx, append([]op{first}, ops...)...)
	for len(res) == 1 && refused(err, nfsv4.NFS4ERR_DELAY) { // the server still works on the first copy
		time.Sleep(retryAfter)
		res, err = s.compound(ctx, append([]op{first}, ops...)...)
	}
	if len(res) <= 1 {
		return nil, err
	}
	flags := res[0].(*nfsv4.NfsResop4_OP_SEQUENCE).Opsequence.(*nfsv4.Sequence4res_NFS4_OK).SrResok4.SrStatusFlags
	if flags == nfsv4.SEQ4_STATUS_RESTART_RECLAIM_NEEDED {
		s.restarted.Store(true)
	} else if flags != 0 {
		return nil, fmt.Errorf("SEQUENCE has the flags %#x", flags)
	}
	return res[1:], err
}

// changes reports whether a call must not execute twice.
func changes(ops []op) bool {
	return slices.ContainsFunc(ops, func(o op) bool {
		if open, is := o.(*nfsv4.NfsArgop4_OP_OPEN); is {
			return open.Opopen.Openhow.GetOpentype() == nfsv4.OPEN4_CREATE
		}
		return slices.Contains([]nfsv4.NfsOpnum4{nfsv4.OP_WRITE, nfsv4.OP_COPY, nfsv4.OP_RENAME, nfsv4.OP_REMOVE, nfsv4.OP_LINK, nfsv4.OP_SETATTR}, o.GetArgop())
	})
}

// compound sends a call until it has a reply.
func (s *session) compound(ctx context.Context, ops ...op) ([]result, error) {
	var args bytes.Buffer
	if _, err := (&nfsv4.Compound4args{Minorversion: 2, Argarray: ops}).WriteTo(&args); err != nil {
		return nil, err
	}
	res, err := s.send(ctx, args.Bytes())
	if err == nil && res.Status == nfsv4.NFS4_OK && changes(ops) {
		select {
		case fail := <-s.trap:
			fail()
			res, err = s.replay(ctx, args.Bytes(), res)
		default:
		}
	}
	if err != nil {
		return nil, err
	}
	if res.Status != nfsv4.NFS4_OK {
		err = fmt.Errorf("operation %d of %d: %w", len(res.Resarray), len(ops), refusal(res.Status))
	}
	return res.Resarray, err
}

// replay sends a change again whose reply counts as lost. The new reply must tell of the same
// change. Only that of an OPEN may differ, in its stateid.
func (s *session) replay(ctx context.Context, args []byte, lost *nfsv4.Compound4res) (*nfsv4.Compound4res, error) {
	res, err := s.send(ctx, args)
	if err != nil || len(res.Resarray) == 1 {
		return res, err
	}
	opens := slices.ContainsFunc(lost.Resarray, func(r result) bool { return r.GetResop() == nfsv4.OP_OPEN })
	if !opens && !reflect.DeepEqual(res.Resarray[1:], lost.Resarray[1:]) {
		return nil, fmt.Errorf("a change that had succeeded gets another reply when it is sent again (%w)", refusal(res.Status))
	}
	return res, nil
}

// loseReply calls fail when the next change has succeeded, whose caller then sends it again. It
// calls fail anyway after some time, and returns when fail has.
func (s *session) loseReply(within time.Duration, fail func()) {
	failed := make(chan struct{})
	once := func() {
		fail()
		close(failed)
	}
	select {
	case s.trap <- once:
		<-failed
	case <-time.After(within):
		fail()
	}
}

func (s *session) send(ctx context.Context, args []byte) (*nfsv4.Compound4res, error) {
	call := rpc.Call{Prog: 100003, Vers: 4, Proc: 1, Cred: rpc.Credential{Flavor: rpc.AuthSys, UID: s.uid, GID: s.uid}}
	for {
		var reply []byte
		conn, err := s.connect(ctx)
		if err == nil {
			reply, err = conn.Call(ctx, call, func(e *xdr.Encoder) { e.Fixed(args) })
		}
		if err == nil {
			res := new(nfsv4.Compound4res)
			_, err = res.ReadFrom(bytes.NewReader(reply))
			return res, err
		}
		if ctx.Err() != nil {
			return nil, err
		}
		s.disorders.Add(1)
		s.drop(conn)
		time.Sleep(retryAfter)
	}
}

// connect returns the connection that all slots share.
func (s *session) connect(ctx context.Context) (*rpc.Client, error) {
	if conn := s.current(); conn != nil {
		return conn, nil
	}
	defer s.disorders.Add(1)
	nc, err := s.dial(ctx)
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.conn != nil { // another call was faster
		return s.conn, nc.Close()
	}
	s.conn = rpc.NewClient(nc)
	return s.conn, nil
}

func (s *session) current() *rpc.Client {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.conn
}

// drop closes a connection, unless it is nil.
func (s *session) drop(conn *rpc.Client) {
	s.mu.Lock()
	if s.conn == conn {
		s.conn = nil
	}
	s.mu.Unlock()
	if conn != nil {
		conn.Close()
	}
}

// disconnect closes the connection beneath the calls in flight.
func (s *session) disconnect() { s.drop(s.current()) }
