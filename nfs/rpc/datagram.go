package rpc

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"time"
)

// datagramMax bounds a call or reply by UDP, in bytes. Programs called by UDP have small messages: ports, locks, news of
// restarts.
const datagramMax = 16 << 10

// packetSource is the source and destination of a datagram, needed for the reply.
type packetSource struct {
	peer  netip.AddrPort
	local netip.Addr // the address it was sent to; the zero Addr if unknown
}

// ServePacket serves, until the server is closed, the programs that may be called by UDP (RFC 5531 §10: a datagram is a message).
// It closes pc. Calls past Limits.Datagrams are dropped; clients retransmit calls that get no reply. It returns ErrServerClosed
// after Shutdown or Close, or else the error that ended receiving.
func (s *Server) ServePacket(pc *net.UDPConn) error {
	if !s.adopt(pc, func() { _ = pc.SetReadDeadline(time.Unix(1, 0)) }) { // fails only if closed
		return ErrServerClosed
	}
	defer s.abandon(pc)
	var handlers sync.WaitGroup
	defer handlers.Wait()
	socket, err := newPacketSocket(pc)
	if err != nil {
		return fmt.Errorf("prepare to receive datagrams on %v: %w", pc.LocalAddr(), err)
	}
	buf := make([]byte, datagramMax+1)
	for {
		n, from, err := socket.receive(buf)
		switch {
		case s.isClosing():
			return ErrServerClosed
		case err != nil && (errors.Is(err, net.ErrClosed) || !passing(err)):
			return fmt.Errorf("receive datagrams on %v: %w", pc.LocalAddr(), err)
		case err != nil || n > datagramMax:
			continue
		}
		record := s.pool.Get(n)
		record.B = append(record.B, buf[:n]...)
		select {
		case s.datagrams <- struct{}{}:
			call, deny, err := parseCall(record.B)
			call.Peer, call.Local, call.Datagram = from.peer.Addr().Unmap(), from.local.Unmap(), true
			call.Origin.Conn.setPort(from.peer.Port())
			var may rights
			if err == nil && deny == nil {
				may, err = s.rightsOf(netip.AddrPortFrom(call.Peer, from.peer.Port()), netip.AddrPortFrom(call.Local, socket.port), nil)
			}
			if err == nil && deny == nil {
				deny = s.check(may, &call)
			}
			if err == nil && deny == nil {
				s.arrived(&call)
			}
			handlers.Go(func() {
				if err == nil && deny == nil {
					err = may.apply(s.ctx, &call) // not while receiving: all peers share the socket
				}
				if err == nil { // anything but a call gets no reply, or forged packets could make two servers talk to each other
					s.answerPacket(socket, &call, deny, from)
				}
				s.pool.Put(record)
				<-s.datagrams
			})
		default:
			s.pool.Put(record)
			s.count(EventDatagram)
			s.complaints.warn(s.log, "dropped a call: too many by udp", "peer", from.peer, "limit", cap(s.datagrams))
		}
	}
}

// passing reports whether a receive error is temporary: an earlier reply could not be delivered, or memory is short.
func passing(err error) bool {
	var network net.Error
	return errors.As(err, &network) && !network.Timeout()
}

// answerPacket serves one call, or says why it is denied.
func (s *Server) answerPacket(socket *packetSocket, call *Call, deny *denial, from packetSource) {
	r := s.newReply()
	defer s.freeReply(r)
	outcome := Success
	if deny != nil {
		s.count(EventDenied)
		encodeDenied(&r.enc, deny)
	} else {
		outcome = s.dispatch(s.ctx, call, r)
	}
	if outcome == Drop || r.enc.Len() > datagramMax {
		return
	}
	if err := socket.send(r.enc.Bytes()[headerLen:], from); err != nil {
		s.log.Debug("cannot send a reply by udp", "peer", from.peer, "err", err)
	}
}

// packetSocket receives datagrams together with their destination address and replies from that address, as clients ignore a
// reply from another one.
type packetSocket struct {
	pc    *net.UDPConn
	local netip.Addr // set if the socket is bound to one address; otherwise each datagram carries it
	port  uint16
}

func newPacketSocket(pc *net.UDPConn) (*packetSocket, error) {
	bound := pc.LocalAddr().(*net.UDPAddr)
	s := &packetSocket{pc: pc, port: uint16(bound.Port)}
	if !bound.IP.IsUnspecified() {
		s.local = bound.AddrPort().Addr()
		return s, nil
	}
	return s, wantDestination(pc)
}

func (s *packetSocket) receive(buf []byte) (n int, from packetSource, err error) {
	var oob [128]byte
	n, oobn, _, peer, err := s.pc.ReadMsgUDPAddrPort(buf, oob[:])
	from = packetSource{peer: peer, local: s.local}
	if err == nil && !s.local.IsValid() {
		from.local = destination(oob[:oobn])
	}
	return n, from, err
}

func (s *packetSocket) send(b []byte, to packetSource) error {
	var oob []byte
	if !s.local.IsValid() {
		oob = sourceControl(to.local)
	}
	if err := s.pc.SetWriteDeadline(time.Now().Add(time.Second)); err != nil {
		return err
	}
	_, _, err := s.pc.WriteMsgUDPAddrPort(b, oob, to.peer)
	return err
}
