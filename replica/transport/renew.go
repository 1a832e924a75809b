package transport

import (
	"crypto/tls"
	"errors"
	"io"
	"math/rand/v2"
	"time"
)

// A link's session keys come from its handshake, and links may last for months. So the dialing side replaces a link
// before its keys have protected as much data as they may (RFC 8446 section 5.5; crypto/tls does not update keys
// itself), and at the latest after RenewAfter. An attacker who learns session keys, but not the members' own, loses
// access with the next link (required by TOCS §5.2). The new link is up before the old one ends, and the old one is
// read to its end, so no frame is lost.

const (
	// recordsMax is about 2^22.5 records in each direction: a quarter of the 2^24.5 that RFC 8446 allows with AES-GCM.
	recordsMax = 6_000_000
	// recordSize is the maximum payload of a TLS record.
	recordSize = 16 << 10
	// retiredFor bounds how long a replaced link may deliver its remaining frames.
	retiredFor = time.Second
	// renewalPauseMax bounds the pause after a renewal that has failed.
	renewalPauseMax = 16 * time.Second
)

// established is a connection that both sides have accepted.
type established struct {
	conn   *tls.Conn
	config *tls.Config
	meter  *meteredConn
	frames *frameReader
	close  func()
	renews *link // the dialed link that it replaces; nil: none
}

// continues reports whether a connection follows another link without a gap. At a renewal the peer
// ends the old link in order, and a machine that has returned to a snapshot cannot receive that end.
// The wait for it is bounded by retiredFor.
func (e *established) continues(replaced *link) bool {
	if e.renews == nil {
		return replaced != nil
	}
	<-e.renews.closed
	return errors.Is(e.renews.reason, io.EOF)
}

// usage is an upper bound for the TLS records that a link has carried in its busier direction.
func (l *link) usage() uint64 {
	out := l.meter.writes.Load() // crypto/tls writes each record by itself
	in := l.frames.count.Load() + l.meter.in.Load()/recordSize
	return max(in, out)
}

// dialed serves a link that this side dialed, and renews it until it breaks.
func (t *Transport) dialed(p *peer, first established) error {
	current := first
	var before <-chan struct{} // closed when the previous link is gone
	for {
		ended, gone, c := make(chan error, 1), make(chan struct{}), current
		t.running.Go(func() {
			defer close(gone)
			defer c.close()
			ended <- t.serve(p, c)
		})
		next, err := t.renewal(p, c.config, ended, before)
		if next == nil {
			return err
		}
		// The old link ends by itself once the new one replaces it.
		current, before = *next, gone
	}
}

// renewal waits until the link is due for renewal and returns a new connection; nil and the reason if the link has
// ended. It waits for the previous link to go first: each side keeps one retired link (serve), and with three links the
// two sides could disagree about which one is the newest.
func (t *Transport) renewal(p *peer, config *tls.Config, ended <-chan error, before <-chan struct{}) (*established, error) {
	// Subtract up to a quarter, so that links established together are not renewed together.
	due := time.Now().Add(t.cfg.RenewAfter - rand.N(t.cfg.RenewAfter/4+1))
	pause := min(t.cfg.RenewAfter/16+1, time.Second)
	ticker := time.NewTicker(pause)
	defer ticker.Stop()
	for {
		var l *link
		waiting := time.Now()
		select {
		case err := <-ended:
			return nil, err
		case now := <-ticker.C:
			if time.Since(waiting) > pause+t.cfg.DeadAfter {
				continue // this process stood still, and has yet to read that the peer gave the link up
			}
			if before != nil {
				select {
				case <-before:
					before = nil
				default:
					continue
				}
			}
			l = p.current()
			if l == nil || now.Before(due) && l.usage() < t.cfg.recordsMax && !t.complaintDue(l, config) {
				continue
			}
		}
		next, err := t.establish(p)
		if err == nil {
			next.renews = l
			return &next, nil
		}
		t.cfg.Log.Debug("a connection is not renewed yet", "self", t.cfg.Self, "peer", p.principal, "err", err)
		pause = min(2*pause, renewalPauseMax) // all gateways complain together, maybe of an overload
		ticker.Reset(pause)
	}
}
