package transport

import (
	"crypto/tls"
	"crypto/x509/pkix"
	"fmt"
)

// Complaint is what a client holds against the replicas, for their operators. Like Endpoint, it
// travels in the client's certificate, and is only a claim.
type Complaint struct {
	Liars   uint64 // bit i: a quorum has contradicted a reply of replica i
	Stalled bool   // calls get no result, despite links to a quorum
}

const complaintFormat = "%x %t"

func (c Complaint) addTo(subject *pkix.Name) {
	if c != (Complaint{}) {
		subject.Organization = []string{fmt.Sprintf(complaintFormat, c.Liars, c.Stalled)}
	}
}

func complaintIn(subject *pkix.Name) (c Complaint) {
	if len(subject.Organization) != 1 {
		return Complaint{}
	}
	if _, err := fmt.Sscanf(subject.Organization[0], complaintFormat, &c.Liars, &c.Stalled); err != nil {
		return Complaint{}
	}
	return c
}

// Complain replaces the complaint that dialed peers see. That renews their links, so call it only
// for a change.
func (t *Transport) Complain(c Complaint) error {
	config, err := t.certify(c)
	if err == nil {
		t.dialing.Store(config)
	}
	return err
}

// complaintDue reports whether to renew a link for a newer complaint than the one in its config.
// A renewal waits for large frames, which a new link would carry again from their first byte.
func (t *Transport) complaintDue(l *link, config *tls.Config) bool {
	if config == t.dialing.Load() {
		return false
	}
	queued, arrived, _ := t.Progress(l.peer.principal)
	return queued == arrived && !l.frames.midway.Load()
}

// certify makes a member's TLS configuration.
func (t *Transport) certify(c Complaint) (*tls.Config, error) {
	cert, err := newCertificate(t.cfg.Self.String(), t.cfg.Keys.TLSKey(), t.serial, claims{t.Epoch(), t.cfg.Serves, t.cfg.Knows, c, Release})
	if err != nil {
		return nil, err
	}
	return newTLSConfig(cert, t.cfg.Versions, t.allowed), nil
}
