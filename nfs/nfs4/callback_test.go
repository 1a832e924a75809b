package nfs4_test

import (
	"bytes"
	"encoding/binary"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"bfsd/nfs/rpc"

	"github.com/buildbarn/go-xdr/pkg/protocols/nfsv4"
	"github.com/buildbarn/go-xdr/pkg/protocols/rpcv2"
)

// notice is a CB_NOTIFY_LOCK with its CB_SEQUENCE.
type notice struct {
	minor, sequence uint32
	nfsv4.CbNotifyLock4args
}

// listening is a client's connection that answers the server's calls, and passes replies on.
type listening struct {
	net.Conn
	t       *testing.T
	notices chan<- notice
	rest    bytes.Buffer
}

func (l *listening) Read(b []byte) (int, error) {
	for l.rest.Len() == 0 {
		var mark [4]byte
		if _, err := io.ReadFull(l.Conn, mark[:]); err != nil {
			return 0, err
		}
		record := append(mark[:], make([]byte, binary.BigEndian.Uint32(mark[:])&^(1<<31))...)
		if _, err := io.ReadFull(l.Conn, record[4:]); err != nil {
			return 0, err
		}
		if binary.BigEndian.Uint32(record[8:]) == uint32(rpcv2.REPLY) {
			l.rest.Write(record)
		} else {
			l.answer(bytes.NewReader(record[4:]))
		}
	}
	return l.rest.Read(b)
}

func (l *listening) answer(call *bytes.Reader) {
	var head rpcv2.RpcMsg
	var args nfsv4.CbCompound4args
	_, err := head.ReadFrom(call)
	if _, bad := args.ReadFrom(call); err != nil || bad != nil || call.Len() > 0 || len(args.Argarray) != 2 {
		l.t.Errorf("a callback with %+v, and %d bytes more: %v, %v", args, call.Len(), err, bad)
		return
	}
	if body := head.Body.(*rpcv2.RpcMsgBody_CALL).Cbody; body.Prog != 77 || body.Vers != 1 || body.Cred.Flavor != rpcv2.AUTH_SYS {
		l.t.Errorf("a callback with the header %+v", body)
	}
	sequence := args.Argarray[0].(*nfsv4.NfsCbArgop4_OP_CB_SEQUENCE).Opcbsequence
	l.notices <- notice{args.Minorversion, sequence.CsaSequenceid, args.Argarray[1].(*nfsv4.NfsCbArgop4_OP_CB_NOTIFY_LOCK).OpcbnotifyLock}
	reply := bytes.NewBuffer(make([]byte, 4))
	_, _ = (&rpcv2.RpcMsg{Xid: head.Xid, Body: &rpcv2.RpcMsgBody_REPLY{Rbody: &rpcv2.ReplyBody_MSG_ACCEPTED{
		Areply: rpcv2.AcceptedReply{ReplyData: &rpcv2.AcceptedReplyData_SUCCESS{}},
	}}}).WriteTo(reply)
	_, _ = (&nfsv4.CbCompound4res{Resarray: []nfsv4.NfsCbResop4{
		&nfsv4.NfsCbResop4_OP_CB_SEQUENCE{Opcbsequence: &nfsv4.CbSequence4res_NFS4_OK{}}, &nfsv4.NfsCbResop4_OP_CB_NOTIFY_LOCK{},
	}}).WriteTo(reply)
	binary.BigEndian.PutUint32(reply.Bytes(), 1<<31|uint32(reply.Len()-4))
	_, _ = l.Write(reply.Bytes())
}

// listen gives the desk a connection that can carry a back channel.
func (p *twoMachines) listen(notices chan<- notice) {
	conn := rpc.NewClient(&listening{Conn: p.other.pipe("127.0.0.1"), t: p.t, notices: notices})
	p.t.Cleanup(func() { conn.Close() })
	p.desk.conn = conn
}

// withBackChannel gives the desk a session with a back channel. It offers credentials that the server has and lacks, as FreeBSD does.
func (p *twoMachines) withBackChannel() chan notice {
	notices := make(chan notice, 10)
	p.listen(notices)
	args := p.desk.sessionArgs(2, channel(4096))
	args.OpcreateSession.CsaFlags, args.OpcreateSession.CsaCbProgram = nfsv4.CREATE_SESSION4_FLAG_CONN_BACK_CHAN, 77
	args.OpcreateSession.CsaSecParms = []nfsv4.CallbackSecParms4{&nfsv4.CallbackSecParms4_RPCSEC_GSS{}, &nfsv4.CallbackSecParms4_AUTH_SYS{}}
	made := created(p.desk.call(okay, args))
	if made.CsrFlags != nfsv4.CREATE_SESSION4_FLAG_CONN_BACK_CHAN {
		p.t.Fatalf("the session has the flags %#x", made.CsrFlags)
	}
	p.desk.session, p.desk.sequence = made.CsrSessionid, 0
	return notices
}

// waits has the desk ask for the lock for some time, every 30 s like Linux. Then the laptop releases the lock, and takes it again.
func (p *twoMachines) waits(d time.Duration, notices <-chan notice) notice {
	p.t.Helper()
	for ; d > 0; d -= 30 * time.Second {
		began := time.Now()
		res := p.desk.do(nfsv4.NFS4ERR_DENIED, root, opening("f", forBoth), locking(current, "waiter", nfsv4.WRITEW_LT, 0, toEnd))
		if flags := res[1].(*nfsv4.NfsResop4_OP_OPEN).Opopen.(*nfsv4.Open4res_NFS4_OK).Resok4.Rflags; time.Since(began) > 0 || flags&nfsv4.OPEN4_RESULT_MAY_NOTIFY_LOCK == 0 {
			p.t.Errorf("the lock is denied after %v, and OPEN has the flags %#x", time.Since(began), flags)
		}
		pass(min(d, 30*time.Second), p.laptop)
	}
	if len(notices) > 0 {
		p.t.Fatal("the client is called back while the lock is held")
	}
	p.lock = p.laptop.state(p.file, unlocking(p.lock, 0, toEnd))
	defer func() { p.lock = p.laptop.state(p.file, lockingMore(p.lock, nfsv4.WRITE_LT, 0, toEnd)) }()
	select {
	case n := <-notices:
		synctest.Wait()
		return n
	case <-time.After(200 * time.Millisecond):
		p.t.Fatal("the client is not called back within 0.2 s")
		return notice{}
	}
}

func TestAWaitingClientIsCalledBack(t *testing.T) {
	withTwoMachines(t, func(p *twoMachines) {
		notices := p.withBackChannel()
		for i, wait := range []time.Duration{time.Second, 2 * time.Minute} {
			n := p.waits(wait, notices)
			if n.minor != 1 || int(n.sequence) != i+1 || !bytes.Equal(n.CnlaFh, p.desk.handle(p.file)) || string(n.CnlaLockOwner.Owner) != "waiter" || n.CnlaLockOwner.Clientid != p.desk.id {
				t.Errorf("callback %d is %+v", i+1, n)
			}
		}
	})
}

func TestAClientIsToldToBindANewConnectionForCallbacks(t *testing.T) {
	withTwoMachines(t, func(p *twoMachines) {
		notices := p.withBackChannel()
		p.desk.conn.Close()
		p.listen(notices)
		synctest.Wait()
		if flags := p.desk.flags(); flags != nfsv4.SEQ4_STATUS_CB_PATH_DOWN_SESSION {
			t.Fatalf("without its back channel the client gets flags %#x", flags)
		}
		p.desk.call(okay, &nfsv4.NfsArgop4_OP_BIND_CONN_TO_SESSION{
			OpbindConnToSession: nfsv4.BindConnToSession4args{BctsaSessid: p.desk.session, BctsaDir: nfsv4.CDFC4_FORE_OR_BOTH},
		})
		if flags := p.desk.flags(); flags != 0 {
			t.Errorf("with a new back channel the client gets flags %#x", flags)
		}
		p.waits(time.Second, notices)
	})
}
