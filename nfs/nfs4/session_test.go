package nfs4_test

import (
	"reflect"
	"strings"
	"sync/atomic"
	"testing"

	"bfsd/nfs"

	"github.com/buildbarn/go-xdr/pkg/protocols/nfsv4"
)

func TestASessionIsCreatedOnce(t *testing.T) {
	c := dial(t, serve(t, fresh(), "one"), "127.0.0.1")
	c.id = c.exchange(0).EirClientid
	c.call(nfsv4.NFS4ERR_SEQ_MISORDERED, c.sessionArgs(2, channel(4096)))
	c.as(1001, 0).call(nfsv4.NFS4ERR_CLID_INUSE, c.sessionArgs(1, channel(4096)))
	c.as(1001, 0).call(nfsv4.NFS4ERR_SEQ_MISORDERED, c.sessionArgs(0, channel(4096)))
	first := c.newSession(1)
	if again := c.newSession(1); !reflect.DeepEqual(again, first) {
		t.Errorf("repeated: %+v, want %+v", again, first)
	}
	if second := c.newSession(2); second.CsrSessionid == first.CsrSessionid {
		t.Error("two sessions have one id")
	}
	c.call(nfsv4.NFS4ERR_SEQ_MISORDERED, c.sessionArgs(1, channel(4096)))
	c.call(nfsv4.NFS4ERR_SEQ_MISORDERED, c.sessionArgs(4, channel(4096)))
	c.id++
	c.call(nfsv4.NFS4ERR_STALE_CLIENTID, c.sessionArgs(3, channel(4096)))
}

func TestASessionHasWhatWasAgreed(t *testing.T) {
	c := dial(t, serve(t, fresh(), "one"), "127.0.0.1")
	c.id = c.exchange(0).EirClientid
	args := c.sessionArgs(1, channel(4096))
	args.OpcreateSession.CsaFlags = 1 << 5
	c.call(nfsv4.NFS4ERR_INVAL, args)
	c.call(nfsv4.NFS4ERR_TOOSMALL, c.sessionArgs(1, channel(20)))
	mute := c.sessionArgs(1, channel(4096))
	mute.OpcreateSession.CsaBackChanAttrs.CaMaxresponsesize = 20
	c.call(nfsv4.NFS4ERR_TOOSMALL, mute)
	c.call(nfsv4.NFS4ERR_BADXDR, rewritten{c.sessionArgs(1, channel(4096)), 44, append([]byte{0, 0, 0, 2}, make([]byte, 80)...)}) // ca_rdma_ird

	greedy := channel(1<<32 - 1)
	greedy.CaMaxrequests, greedy.CaMaxoperations, greedy.CaHeaderpadsize = 1<<32-1, 1<<32-1, 512
	got := created(c.call(okay, c.sessionArgs(1, greedy))).CsrForeChanAttrs
	if got.CaMaxrequests != 64 || got.CaMaxoperations < 8 || got.CaMaxresponsesize < 1<<20 || got.CaMaxresponsesize > 2<<20 || got.CaHeaderpadsize != 0 {
		t.Errorf("a greedy client gets %+v", got)
	}
	small := channel(700)
	small.CaMaxrequests, small.CaMaxoperations, small.CaMaxresponsesizeCached = 2, 5, 300
	session := created(c.call(okay, c.sessionArgs(2, small)))
	if !reflect.DeepEqual(session.CsrForeChanAttrs, small) {
		t.Errorf("a modest client gets %+v, want %+v", session.CsrForeChanAttrs, small)
	}
	c.session = session.CsrSessionid
	c.do(okay, &nfsv4.NfsArgop4_OP_RECLAIM_COMPLETE{})
	c.do(okay, root, symlink("l", strings.Repeat("t", 500)))
	link := []op{root, lookup("l"), &nfsv4.NfsArgop4_OP_READLINK{}}
	c.do(okay, link...)
	c.refuses([]refusal{{"a long reply", nfsv4.NFS4ERR_REP_TOO_BIG, append(link, &nfsv4.NfsArgop4_OP_READLINK{})}})
	c.sequence++
	for _, tc := range []struct {
		name string
		want code
		ops  []op
	}{
		{"a long call", nfsv4.NFS4ERR_REQ_TOO_BIG, []op{c.next(), root, lookup(strings.Repeat("n", 700))}},
		{"many operations", nfsv4.NFS4ERR_TOO_MANY_OPS, []op{c.next(), root, root, root, root, root}},
	} {
		t.Run(tc.name, func(*testing.T) { c.call(tc.want, tc.ops...) })
	}
	cached := c.next()
	cached.Opsequence.SaCachethis = true
	c.call(nfsv4.NFS4ERR_REP_TOO_BIG_TO_CACHE, append([]op{cached}, link...)...)
	outside := c.next()
	outside.Opsequence.SaSlotid = 2
	c.call(nfsv4.NFS4ERR_BADSLOT, outside)
}

func TestSlotsTakeOneCallAfterTheOther(t *testing.T) {
	c := start(t)
	session, slot := c.session, c.as(1000, 5)
	slot.repeat(nfsv4.NFS4ERR_SEQ_MISORDERED) // 0 comes before the first call
	slot.sequence = 2
	slot.repeat(nfsv4.NFS4ERR_SEQ_MISORDERED)
	slot.sequence = 0
	slot.do(okay, root)
	slot.repeat(nfsv4.NFS4ERR_SEQ_FALSE_RETRY, root, getFH)
	slot.as(1001, 5).refusesRetry(slot.sequence, root)
	slot.sequence += 2
	slot.repeat(nfsv4.NFS4ERR_SEQ_MISORDERED, root)
	slot.sequence -= 3
	slot.repeat(nfsv4.NFS4ERR_SEQ_MISORDERED, root)
	slot.sequence = 1
	got := slot.compound(&nfsv4.Compound4args{Minorversion: 1, Argarray: []op{slot.next(), root}}).Resarray[0].(*nfsv4.NfsResop4_OP_SEQUENCE)
	res := got.Opsequence.(*nfsv4.Sequence4res_NFS4_OK).SrResok4
	if res != (nfsv4.Sequence4resok{SrSessionid: session, SrSequenceid: 1, SrSlotid: 5, SrHighestSlotid: 7, SrTargetHighestSlotid: 7}) {
		t.Errorf("SEQUENCE returned %+v", res)
	}
	c.session[9] ^= 1
	c.do(nfsv4.NFS4ERR_BADSESSION)
}

func (c *client) refusesRetry(sequence uint32, ops ...op) {
	c.t.Helper()
	c.sequence = sequence
	c.repeat(nfsv4.NFS4ERR_SEQ_FALSE_RETRY, ops...)
}

func TestCompoundsAreWellFormed(t *testing.T) {
	c := start(t)
	for _, minor := range []uint32{0, 3, 1 << 31} {
		if res := c.compound(&nfsv4.Compound4args{Tag: "tag", Minorversion: minor, Argarray: []op{root}}); res.Status != nfsv4.NFS4ERR_MINOR_VERS_MISMATCH || res.Tag != "tag" || len(res.Resarray) != 0 {
			t.Errorf("minor version %d: %+v", minor, res)
		}
	}
	if res := c.compound(&nfsv4.Compound4args{Tag: "é", Minorversion: 1}); res.Status != okay || res.Tag != "é" || len(res.Resarray) != 0 {
		t.Errorf("no operation: %+v", res)
	}
	c.call(nfsv4.NFS4ERR_OP_NOT_IN_SESSION, root)
	c.call(nfsv4.NFS4ERR_OP_NOT_IN_SESSION, root, c.next())
	c.call(nfsv4.NFS4ERR_NOT_ONLY_OP, c.exchangeArgs(0), root)
	c.call(nfsv4.NFS4ERR_OP_ILLEGAL, &nfsv4.NfsArgop4_OP_ILLEGAL{})
	c.do(nfsv4.NFS4ERR_SEQUENCE_POS, root, c.next())
	c.do(nfsv4.NFS4ERR_OP_ILLEGAL, root, &nfsv4.NfsArgop4_OP_ILLEGAL{})
	c.do(nfsv4.NFS4ERR_OP_ILLEGAL, root, &nfsv4.NfsArgop4_OP_SEEK{}) // of version 4.2
	for _, o := range []op{
		&nfsv4.NfsArgop4_OP_OPEN_CONFIRM{}, &nfsv4.NfsArgop4_OP_RENEW{}, &nfsv4.NfsArgop4_OP_RELEASE_LOCKOWNER{}, &nfsv4.NfsArgop4_OP_OPENATTR{},
		&nfsv4.NfsArgop4_OP_DELEGPURGE{}, &nfsv4.NfsArgop4_OP_DELEGRETURN{}, &nfsv4.NfsArgop4_OP_GETDEVICEINFO{},
	} {
		c.do(nfsv4.NFS4ERR_NOTSUPP, root, o)
	}
}

func TestConnectionsAreBoundToASession(t *testing.T) {
	c := start(t)
	bind := &nfsv4.NfsArgop4_OP_BIND_CONN_TO_SESSION{OpbindConnToSession: nfsv4.BindConnToSession4args{BctsaSessid: c.session}}
	for asked, want := range map[nfsv4.ChannelDirFromClient4]nfsv4.ChannelDirFromServer4{
		nfsv4.CDFC4_FORE: nfsv4.CDFS4_FORE, nfsv4.CDFC4_BACK: nfsv4.CDFS4_BACK, nfsv4.CDFC4_FORE_OR_BOTH: nfsv4.CDFS4_BOTH, nfsv4.CDFC4_BACK_OR_BOTH: nfsv4.CDFS4_BOTH,
	} {
		bind.OpbindConnToSession.BctsaDir = asked
		res := c.call(okay, bind)[0].(*nfsv4.NfsResop4_OP_BIND_CONN_TO_SESSION).OpbindConnToSession.(*nfsv4.BindConnToSession4res_NFS4_OK)
		if got := res.BctsrResok4; got.BctsrDir != want || got.BctsrSessid != c.session {
			t.Errorf("direction %d: %+v", asked, got)
		}
	}
	bind.OpbindConnToSession.BctsaDir = 4
	c.call(nfsv4.NFS4ERR_INVAL, bind)
	bind.OpbindConnToSession.BctsaDir = nfsv4.CDFC4_FORE
	c.call(nfsv4.NFS4ERR_NOT_ONLY_OP, bind, root)
	c.do(nfsv4.NFS4ERR_NOT_ONLY_OP, bind)
	bind.OpbindConnToSession.BctsaSessid = [16]byte{}
	c.call(nfsv4.NFS4ERR_BADSESSION, bind)
	c.do(okay, &nfsv4.NfsArgop4_OP_BACKCHANNEL_CTL{OpbackchannelCtl: nfsv4.BackchannelCtl4args{
		BcaSecParms: []nfsv4.CallbackSecParms4{&nfsv4.CallbackSecParms4_AUTH_NONE{}, &nfsv4.CallbackSecParms4_AUTH_SYS{}},
	}})
}

// Operations before the one that cannot be decoded are executed, and their results say so.
func TestUndecodableOperationsAreRefusedAlone(t *testing.T) {
	c := start(t)
	c.sequence++
	call := encode(t, c.next(), root, mkdir("d"), remove("d"))
	res, err := c.send(call[:len(call)-4]) // the name is missing
	if err != nil || res.Status != nfsv4.NFS4ERR_BADXDR || len(res.Resarray) != 4 {
		t.Fatalf("%+v, %v", res, err)
	}
	c.do(okay, root, lookup("d"))
	c.sequence++
	call = encode(t, c.next(), root)
	res, err = c.send(call[:len(call)-4]) // the operation is missing
	if err != nil || res.Status != nfsv4.NFS4ERR_OP_ILLEGAL || len(res.Resarray) != 2 {
		t.Fatalf("%+v, %v", res, err)
	}
}

// A client that repeats a call gets the reply that it has missed, to the byte, if it wanted that kept. Another call in its place is noticed.
func TestARepeatedCallGetsTheSameReply(t *testing.T) {
	c := start(t)
	c.furnish()
	for name, ops := range map[string][]op{
		"reads": {root, lookup("f"), getAttr(nfsv4.FATTR4_CHANGE), read(anonymous, 0, 10)}, "an error": {root, lookup("none")},
		"a change": {root, lookup("f"), write(anonymous, 0, "changed"), getAttr(nfsv4.FATTR4_CHANGE)}, "a change that fails": {root, mkdir("f")},
		"nothing": nil,
	} {
		t.Run(name, func(t *testing.T) {
			c.t = t
			c.sequence++
			next := c.next()
			next.Opsequence.SaCachethis = true
			args := &nfsv4.Compound4args{Tag: name, Minorversion: 1, Argarray: append([]op{next}, ops...)}
			first := c.compound(args)
			c.as(0, 1).do(okay, root, lookup("f"), write(anonymous, 0, "other"))
			if again := c.compound(args); !reflect.DeepEqual(again, first) {
				t.Errorf("%+v, then %+v", first, again)
			}
			args.Argarray = append(args.Argarray, root)
			c.wanted(nfsv4.NFS4ERR_SEQ_FALSE_RETRY, c.compound(args))
		})
	}
}

type throttled struct {
	nfs.Backend
	now atomic.Bool
}

func (b *throttled) Throttled() bool { return b.now.Load() }

func TestAClientIsAskedForFewerCallsWhileWritesAreThrottled(t *testing.T) {
	backend := &throttled{Backend: fresh()}
	c := mount(t, serve(t, backend, "a"))
	wide := channel(4096)
	wide.CaMaxrequests = 64
	c.session, c.sequence = created(c.call(okay, c.sessionArgs(c.exchange(0).EirSequenceid, wide))).CsrSessionid, 0
	for _, now := range []bool{true, false} {
		c.sequence++
		backend.now.Store(now)
		res := c.call(okay, c.next())[0].(*nfsv4.NfsResop4_OP_SEQUENCE).Opsequence.(*nfsv4.Sequence4res_NFS4_OK).SrResok4
		if now != (res.SrTargetHighestSlotid < res.SrHighestSlotid) {
			t.Errorf("throttled: %t; the client should use slots up to %d of %d", now, res.SrTargetHighestSlotid, res.SrHighestSlotid)
		}
	}
}
