package transport

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

// Versions is a range of protocol versions, which cover the handshake, the format of frames and the meaning of
// messages. A link uses the newest version that both sides support, and needs at least one. So a cluster can be
// upgraded one member at a time if each release also speaks its predecessor's version.
type Versions struct {
	Oldest, Newest int
}

// Spoken returns this build's versions: see version_spoken.go.
func Spoken() Versions { return Versions{oldest, newest} }

// String is "version 1" or "versions 1 to 2".
func (v Versions) String() string {
	if v.Oldest == v.Newest {
		return fmt.Sprint("version ", v.Oldest)
	}
	return fmt.Sprintf("versions %d to %d", v.Oldest, v.Newest)
}

// protocolPrefix starts the ALPN name (RFC 7301) of a version.
const protocolPrefix = "bfsd/"

// names lists the offered ALPN names, newest first, because the accepting side takes the first of its own that the
// other side offers.
func (v Versions) names() (names []string) {
	for version := v.Newest; version >= v.Oldest; version-- {
		names = append(names, protocolPrefix+strconv.Itoa(version))
	}
	return names
}

// agreed reports whether a negotiated name is a version in the range.
func (v Versions) agreed(name string) bool { return slices.Contains(v.names(), name) }

// errVersion: the two sides have no version in common.
var errVersion = errors.New("no version of the protocol in common")

const versionAdvice = `install releases with one in common, see docs/upgrading.md; bfsd --version tells what a program speaks`

// noApplicationProtocol is a TLS alert (RFC 7301, section 3.2).
const noApplicationProtocol = 120

// explainRefusal explains the alert by which the other side refuses all our versions.
func (v Versions) explainRefusal(err error) error {
	if isAlert(err, noApplicationProtocol) {
		return fmt.Errorf("%w: this bfsd speaks %v, the peer another; %s", errVersion, v, versionAdvice)
	}
	return err
}

// offersMax bounds how many of a stranger's offered versions are stored and logged.
const offersMax = 8

// offered formats the versions that an incoming connection offers for the log; "" if one of them is ours.
func (v Versions) offered(names []string) string {
	if slices.ContainsFunc(names, v.agreed) {
		return ""
	}
	var versions []string
	for _, name := range names {
		text, ours := strings.CutPrefix(name, protocolPrefix)
		if n, err := strconv.ParseUint(text, 10, 16); ours && err == nil && len(versions) < offersMax {
			versions = append(versions, strconv.FormatUint(n, 10))
		}
	}
	return strings.Join(versions, ", ")
}

// strangersMax bounds the addresses remembered by foreignVersion.
const strangersMax = 64

// foreignVersion logs unsupported versions once per address. The claim comes from an unauthenticated connection, so it
// is bounded and names no member.
func (t *Transport) foreignVersion(host netip.Addr, versions string) {
	t.mu.Lock()
	known := t.strangers[host] == versions || len(t.strangers) >= strangersMax
	if !known {
		t.strangers[host] = versions
	}
	t.mu.Unlock()
	if !known {
		t.cfg.Log.Warn("a connection is refused: no version of the protocol in common", "self", t.cfg.Self, "remote", host,
			"peer_speaks", versions, "this_bfsd_speaks", t.cfg.Versions.String(), "advice", versionAdvice)
	}
}
