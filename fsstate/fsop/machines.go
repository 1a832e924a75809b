package fsop

import (
	"crypto/sha256"
	"net/netip"
	"regexp"
	"slices"
	"strings"
)

// A machine that proves a certificate has an address that stands for its key, so exports, locks and
// caches treat it like any other. Such addresses lie in ff00::/8, from where no connection can come:
// nobody can forge one, even at a front end that knows no TLS.
//
// In Export.Machines the machine's name follows its key, in addresses that no caller has. Replicas
// need no rule for names, and backups keep them.
const (
	keyTag  = 0 // the second byte of a key's address
	nameTag = 1 // and of a piece of a name
	tagged  = 14
)

// NoMachine is the entry of Export.Machines that admits nobody: an empty list would admit everybody.
// NoMachineName is its name for people.
const (
	NoMachine     = "ff01::/128"
	NoMachineName = "(none)"
)

var machineName = regexp.MustCompile(`^[a-zA-Z][a-zA-Z0-9._-]{0,62}$`)

// IsMachineName reports whether a machine may have a name. No address is one.
func IsMachineName(name string) bool { return machineName.MatchString(name) }

func taggedAddress(tag byte, rest []byte) netip.Addr {
	a := [16]byte{0xff, tag}
	copy(a[2:], rest)
	return netip.AddrFrom16(a)
}

func hasTag(a netip.Addr, tag byte) bool {
	b := a.As16()
	return b[0] == 0xff && b[1] == tag
}

// KeyAddress returns the address of the machine with a key, given as X.509's SubjectPublicKeyInfo.
func KeyAddress(publicKeyInfo []byte) netip.Addr {
	sum := sha256.Sum256(publicKeyInfo)
	return taggedAddress(keyTag, sum[:])
}

// IsKeyAddress reports whether an address stands for a key.
func IsKeyAddress(a netip.Addr) bool { return hasTag(a, keyTag) }

// Machine is an item of Export.Machines as people see it.
type Machine struct {
	Name    string     // or the network
	Key     netip.Addr // zero for a network
	Entries []string   // of Export.Machines
}

// IsNetwork reports whether an item is neither a machine with a certificate nor NoMachine.
func (m Machine) IsNetwork() bool { return !m.Key.IsValid() && m.Name != NoMachineName }

// CertifiedMachine returns the machine with a valid name and a key.
func CertifiedMachine(name string, key netip.Addr) Machine {
	m := Machine{Name: name, Key: key, Entries: []string{netip.PrefixFrom(key, 128).String()}}
	for piece := range slices.Chunk([]byte(name), tagged) {
		m.Entries = append(m.Entries, netip.PrefixFrom(taggedAddress(nameTag, piece), 128).String())
	}
	return m
}

// Machines returns the items of an Export.Machines.
func Machines(entries []string) (all []Machine) {
	for len(entries) > 0 {
		m := firstMachine(entries)
		all = append(all, m)
		entries = entries[len(m.Entries):]
	}
	return all
}

func firstMachine(entries []string) Machine {
	if entries[0] == NoMachine {
		return Machine{Name: NoMachineName, Entries: entries[:1]}
	}
	key, n := single(entries[0]), 1
	var pieces []byte
	for ; n < len(entries) && entries[n] != NoMachine && hasTag(single(entries[n]), nameTag); n++ {
		pieces = append(pieces, single(entries[n]).AsSlice()[2:]...)
	}
	name := strings.TrimRight(string(pieces), "\x00")
	if !IsKeyAddress(key) || !IsMachineName(name) {
		return Machine{Name: entries[0], Entries: entries[:1]}
	}
	return Machine{Name: name, Key: key, Entries: entries[:n]}
}

// single returns the address of a network that has only one; else the zero Addr.
func single(network string) netip.Addr {
	p, err := netip.ParsePrefix(network)
	if err != nil || !p.IsSingleIP() {
		return netip.Addr{}
	}
	return p.Addr()
}

// MachineNames returns an Export.Machines as people see it.
func MachineNames(entries []string) (names []string) {
	for _, m := range Machines(entries) {
		names = append(names, m.Name)
	}
	return names
}

// Admits reports whether an export is open to a machine.
func (e *ExportEntry) Admits(machine netip.Addr) bool {
	machine = machine.Unmap().WithZone("")
	return len(e.Machines) == 0 || slices.ContainsFunc(e.Machines, func(network string) bool {
		p, err := netip.ParsePrefix(network)
		return (err == nil && p.Contains(machine)) || network == machine.String()
	})
}
