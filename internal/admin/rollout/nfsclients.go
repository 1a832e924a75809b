package rollout

import (
	"encoding/binary"
	"encoding/hex"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"bfsd/internal/cluster/listen"
)

// The address of a gateway without --nfs, and the port that a front end also serves if it is free.
const (
	gatewayAddress  = "127.0.0.1:12049"
	standardNFSPort = "2049"
)

var nfsFlag = regexp.MustCompile(`\s--nfs[= ](\S*:\d+)`)

// nfsClients returns the sorted source addresses of other hosts' connections to the member's NFS
// ports, at the last look. A mount that has been idle for minutes may have no connection.
func (m *member) nfsClients() (clients []netip.AddrPort) {
	_, port, _ := net.SplitHostPort(m.nfsAddress()) // "" has no port
	ports := []string{port, standardNFSPort}
	own := strings.Fields(m.host.get("addresses"))
	for _, connection := range m.host.said["connection"] {
		localText, remoteText, _ := strings.Cut(connection, " ")
		local, remote := parseProcAddress(localText), parseProcAddress(remoteText)
		if !remote.IsValid() || !slices.Contains(ports, strconv.Itoa(int(local.Port()))) {
			continue
		}
		from := remote.Addr()
		if from.IsLoopback() || from == local.Addr() || slices.Contains(own, from.String()) {
			continue
		}
		clients = append(clients, remote)
	}
	slices.SortFunc(clients, netip.AddrPort.Compare)
	return clients
}

// nfsAddress returns "" for a member that serves no NFS.
func (m *member) nfsAddress() string {
	if m.role != roleGateway {
		return m.replica.NFS
	}
	flags := nfsFlag.FindAllSubmatch(m.host.decoded("command"), -1)
	if flags == nil {
		return gatewayAddress
	}
	return string(flags[len(flags)-1][1])
}

func (m *member) gatewayOnNetwork() bool { return !listen.IsLoopback(hostOf(m.nfsAddress())) }

// parseProcAddress reads HOST:PORT of /proc/net/tcp, and returns the zero value for other text. The
// host consists of words in the machine's byte order, which is little-endian wherever bfsd runs.
func parseProcAddress(text string) netip.AddrPort {
	hostText, portText, _ := strings.Cut(text, ":")
	words, hostErr := hex.DecodeString(hostText)
	port, portErr := strconv.ParseUint(portText, 16, 16)
	for w := words; len(w) >= 4; w = w[4:] {
		binary.LittleEndian.PutUint32(w, binary.BigEndian.Uint32(w))
	}
	host, ok := netip.AddrFromSlice(words)
	if hostErr != nil || portErr != nil || !ok {
		return netip.AddrPort{}
	}
	return netip.AddrPortFrom(host.Unmap(), uint16(port))
}

// acceptsAnyPort reports whether a drop-in of the member's unit lifts the need for reserved ports
// at its next start. The unit itself does not count, because an installation replaces it. A setting
// in an EnvironmentFile is not seen.
func (m *member) acceptsAnyPort() bool {
	dropIns := parseUnit(m.host.decoded("drop-ins-of-"+m.installedAs()), "")
	lifted := false
	// The last setting counts, and a flag outranks the environment.
	for _, word := range slices.Concat(dropIns.words("Environment"), dropIns.words("ExecStart")) {
		name, value, _ := strings.Cut(strings.Trim(word, `"'`), "=")
		switch name {
		case "BFSD_RESERVED_PORTS", "--reserved-ports":
			lifted = slices.Contains([]string{"0", "false", "no"}, strings.ToLower(strings.Trim(value, `"'`)))
		case "--no-reserved-ports":
			lifted = true
		}
	}
	return lifted
}
