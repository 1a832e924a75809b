package transport

import (
	"crypto/x509/pkix"
	"net/netip"
)

// Endpoint is where a client serves its own users. It travels in the subject of the client's
// certificate, so it lasts as long as the link. It is the client's
// own claim: show it to operators, and decide nothing by it.
type Endpoint struct {
	Addr  netip.AddrPort // zero: not told
	Local bool           // only the client's machine reaches Addr
}

const localEndpoint = "local"

func (e Endpoint) addTo(subject *pkix.Name) {
	if e.Addr.IsValid() {
		subject.StreetAddress = []string{e.Addr.String()}
	}
	if e.Local {
		subject.Locality = []string{localEndpoint}
	}
}

func endpointIn(subject *pkix.Name) Endpoint {
	if len(subject.StreetAddress) != 1 {
		return Endpoint{}
	}
	addr, err := netip.ParseAddrPort(subject.StreetAddress[0])
	if err != nil {
		return Endpoint{}
	}
	return Endpoint{
		Addr:  netip.AddrPortFrom(addr.Addr().WithZone(""), addr.Port()), // a zone may be any text
		Local: len(subject.Locality) == 1 && subject.Locality[0] == localEndpoint,
	}
}
