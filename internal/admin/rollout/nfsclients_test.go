package rollout

import (
	"encoding/base64"
	"fmt"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"bfsd/internal/test/kit"
	"bfsd/internal/test/prereq"
	"bfsd/replica/config"
)

func encoded(text string) []string { return []string{base64.StdEncoding.EncodeToString([]byte(text))} }

func TestOnlyOtherHostsAtNFSPortsAreClients(t *testing.T) {
	host := facts{said: map[string][]string{
		"addresses": {"10.0.0.1 10.0.0.9"},
		"command":   encoded("bfsd gateway --nfs [::]:3000 --status 0.0.0.0:12080 "),
		"connection": {
			"0100000A:0BB8 0300000A:9C40",
			"0100000A:0801 0200000A:02BC",
			"0000000000000000FFFF00000100000A:2F13 0000000000000000FFFF00000400000A:02BC",
			"000009FD000000000000000001000000:0BB8 000009FD000000000000000002000000:02BC",
			"0100000A:2F30 0500000A:9C40", // the status port
			"0100000A:0BB8 0900000A:9C40", // its own address
			"0100007F:0BB8 0200007F:9C40",
			"0100000A:0BB8 nonsense",
		},
	}}
	for want, m := range map[string]*member{
		"[10.0.0.2:700 10.0.0.3:40000 [fd09::2]:700]": {role: roleGateway, host: host},
		"[10.0.0.2:700 10.0.0.4:700]":                 {role: roleReplica, host: host, replica: config.Replica{NFS: "a.example:12051"}},
	} {
		if got := fmt.Sprint(m.nfsClients()); got != want {
			t.Errorf("a %s has the clients %s, want %s", m.role, got, want)
		}
	}
}

func TestTheScriptTellsTheConnectionsOfAProcess(t *testing.T) {
	_, err := os.Stat("/proc/net/tcp")
	prereq.Kernel(t, err)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	kit.Must(t, err)
	defer l.Close()
	own := kit.Dial(t, l.Addr().String())
	dir := t.TempDir()
	cmd := exec.CommandContext(t.Context(), "sh", "-s", "tell_connections", roleGateway, "gateway", "unit", dir, fmt.Sprint(os.Getpid()))
	cmd.Stdin = strings.NewReader(strings.NewReplacer("/root", dir, "/etc", dir).Replace(hostScript))
	out, err := cmd.Output()
	kit.Must(t, err)
	var told []string
	for line := range strings.Lines(string(out)) {
		words := strings.Fields(line)
		if words[1] == "connection" {
			told = append(told, fmt.Sprint(parseProcAddress(words[2]), parseProcAddress(words[3])))
		}
	}
	if !slices.Contains(told, fmt.Sprint(own.LocalAddr(), own.RemoteAddr())) {
		t.Errorf("the connection from %v is not among %q", own.LocalAddr(), told)
	}
	if slices.Contains(told, fmt.Sprint(own.RemoteAddr(), own.LocalAddr())) {
		t.Errorf("a socket that the process has not accepted is among %q", told)
	}
}

func TestADropInLiftsTheNeedForReservedPorts(t *testing.T) {
	for dropIn, want := range map[string]bool{
		"":                                  false,
		"Environment=BFSD_RESERVED_PORTS=0": true,
		`Environment=A=1 "BFSD_RESERVED_PORTS=false"`:                                true,
		"#Environment=BFSD_RESERVED_PORTS=0":                                         false,
		"Environment=BFSD_RESERVED_PORTS=0\nEnvironment=BFSD_RESERVED_PORTS=1":       false,
		"ExecStart=\nExecStart=bfsd gateway --no-reserved-ports":                     true,
		"ExecStart=bfsd gateway --reserved-ports\nEnvironment=BFSD_RESERVED_PORTS=0": false,
	} {
		m := &member{role: roleGateway, host: facts{said: map[string][]string{"drop-ins-of-gateway": encoded(dropIn)}}}
		if got := m.acceptsAnyPort(); got != want {
			t.Errorf("with %q any port is accepted: %t, want %t", dropIn, got, want)
		}
	}
}
