package transport

import (
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"bfsd/replica/wire"
)

// A transport belongs to the epoch of its keyring, and links only to peers in that epoch. So no
// frame counts in another one, even under the same key. The epoch travels in the certificate, which
// the handshake signs. A certificate that names none is of epoch 0.

// claims is what a certificate says besides its owner's name.
type claims struct {
	epoch     uint64
	serves    Endpoint
	knows     string
	complaint Complaint
	release   string
}

func (c claims) addTo(subject *pkix.Name) {
	c.serves.addTo(subject)
	c.complaint.addTo(subject)
	if c.epoch > 0 {
		subject.SerialNumber = strconv.FormatUint(c.epoch, 10)
	}
	if c.release != "" {
		subject.Province = []string{c.release}
	}
	if c.knows != "" {
		subject.OrganizationalUnit = []string{c.knows}
	}
}

// errAhead marks refusals by which a peer may have a longer chain.
var errAhead = errors.New("the replicas may have changed")

// checkEpoch refuses a certificate that is not of a member of an epoch.
func checkEpoch(subject *pkix.Name, own uint64) (err error) {
	if subject.CommonName == noMember {
		return fmt.Errorf("%w: the peer is retired, or has not joined yet", errAhead)
	}
	var named uint64
	if subject.SerialNumber != "" {
		named, err = strconv.ParseUint(subject.SerialNumber, 10, 64)
	}
	switch {
	case err != nil:
		return errors.New("the peer's epoch is not a number")
	case named > own:
		return fmt.Errorf("%w: the peer says it is in epoch %d, and this member is in epoch %d", errAhead, named, own)
	case named < own:
		return fmt.Errorf("the peer is still in epoch %d, and this member is in epoch %d", named, own)
	}
	return nil
}

// knowsMax bounds Config.Knows, in bytes.
const knowsMax = 4096

func knowsIn(subject *pkix.Name) string {
	if len(subject.OrganizationalUnit) != 1 {
		return ""
	}
	knows := subject.OrganizationalUnit[0]
	if len(knows) > knowsMax || strings.ContainsFunc(knows, func(r rune) bool { return r < ' ' || r > '~' }) {
		return ""
	}
	return knows
}

// Epoch returns the epoch of all the transport's links.
func (t *Transport) Epoch() uint64 { return t.cfg.Keys.Epoch() }

// Self returns the transport's owner.
func (t *Transport) Self() wire.Principal { return t.cfg.Self }

// Left holds a token after a sign that a peer has left the epoch: its link has ended, or its
// handshake says so. There can be one receiver.
func (t *Transport) Left(p wire.Principal) <-chan struct{} {
	if peer := t.peer(p); peer != nil {
		return peer.left
	}
	return nil
}

func (p *peer) mayHaveLeft() {
	select {
	case p.left <- struct{}{}:
	default:
	}
}

// retryMax bounds the delay before redialing, some time after Start. Members enter an epoch one
// after another while users wait, so the delay adds only a fraction to the time that a peer is late.
func (t *Transport) retryMax(age time.Duration) time.Duration {
	if t.Epoch() == 0 {
		return t.cfg.RetryMax
	}
	return min(max(t.cfg.RetryMin, age/6), t.cfg.RetryMax)
}

// inherit takes over what belongs to the process, not to an epoch.
func (t *Transport) inherit(previous *Transport) {
	s := previous.Stats()
	t.serial, t.counted = previous.serial, s.Peers
	t.handshakesRefused.Store(s.HandshakesRefused)
	t.door.limited.Store(s.HandshakesLimited)
	t.misaddressed.Store(s.Misaddressed)
}

// countFrom sets the counters of a peer that is not in use yet.
func (p *peer) countFrom(s *PeerStats) {
	p.release.Store(new(s.Release))
	p.links.Store(s.Links)
	p.framesIn.Store(s.FramesIn)
	p.bytesIn.Store(s.BytesIn)
	p.framesOut.Store(s.FramesOut)
	p.bytesOut.Store(s.BytesOut)
	p.framesLost.Store(s.FramesLost)
	p.queue.dropped = s.FramesDropped
}
