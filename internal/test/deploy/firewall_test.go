package deploy_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"regexp"
	"strings"
	"time"

	"bfsd/internal/test/kit"
	"bfsd/internal/test/prereq"
)

// portRow matches a row of the guide's table of ports: the port, who has it, and who may connect.
var portRow = regexp.MustCompile(`(?m)^\| (\d+) \| ([^|]+) \| ([^|]+) \|`)

// firewall drops everything but the TCP connections that the inserted rules accept. It records the
// other attempts, because a program may hide one behind a timeout.
// It is in the switch, because user-mode Linux has no nftables for IP.
const firewall = `table bridge guide {
	set dropped { type ipv4_addr . ipv4_addr . inet_service; flags dynamic; }
	chain wire {
		type filter hook postrouting priority 0; policy drop;
		ether type arp accept
		tcp flags & (syn | ack) != syn accept
		%s
		add @dropped { ip saddr . ip daddr . tcp dport }
	}
}
`

func (l *lab) address(machine string) string {
	if guest := l.guests[machine]; guest != nil {
		return guest.Address()
	}
	return l.hosts[machine].Address.String()
}

// addressesOf returns the addresses of the machines that a cell of the table of ports names.
func (l *lab) addressesOf(cell string) (addresses []string) {
	l.t.Helper()
	roles := map[string][]string{"Prometheus": {l.hub.Address.String()}}
	for _, machine := range l.machines() {
		role := "replicas"
		switch machine {
		case admin:
			role = "your own machine"
		case desk, laptop:
			role = "gateways"
		case offsite:
			role = "mirrors"
		}
		roles[role] = append(roles[role], l.address(machine))
	}
	for role := range strings.SplitSeq(cell, ", ") {
		if roles[role] == nil {
			l.t.Fatalf("the guide's table of ports names %q, which the lab does not have", role)
		}
		addresses = append(addresses, roles[role]...)
	}
	return addresses
}

// raiseFirewalls closes all ports of all machines, except as the guide's table says.
func (l *lab) raiseFirewalls() {
	l.t.Helper()
	var rules strings.Builder
	for _, row := range portRow.FindAllStringSubmatch(kit.Read(l.t, repoDir+"docs/guide.md"), -1) {
		on, from := strings.Join(l.addressesOf(row[2]), ", "), strings.Join(l.addressesOf(row[3]), ", ")
		fmt.Fprintf(&rules, "tcp dport %s ip daddr { %s } ip saddr { %s } accept\n", row[1], on, from)
	}
	l.nft(fmt.Sprintf(firewall, &rules))
}

// checkFirewalls fails if anything has tried a closed port. It then tries a replica's NFS port, to
// show that it would have noticed.
func (l *lab) checkFirewalls() {
	l.t.Helper()
	const list = "list set bridge guide dropped"
	if out := l.nft(list); strings.Contains(out, "elements") {
		l.t.Errorf("the firewall has dropped connections (from . to . port):\n%s", out)
	}
	ctx, cancel := context.WithTimeout(l.t.Context(), 3*time.Second)
	defer cancel()
	if conn, err := l.hosts[admin].Dial(ctx, net.JoinHostPort(l.address("d.example"), "12051")); err == nil {
		conn.Close()
		l.t.Error("port 12051 is open")
	} else if out := l.nft(list); !strings.Contains(out, "12051") {
		l.t.Errorf("the firewall has not recorded a connection to port 12051: %v\n%s", err, out)
	}
}

// scrape opens the gateway's status port as the manual says, and fetches the metrics of each target
// of the shipped prometheus.yml. The lab's systemctl knows no drop-ins, so it gets a whole unit.
func (l *lab) scrape() {
	l.t.Helper()
	l.sh(desk, `set -e
grep -v ^ExecStart= /usr/lib/systemd/system/bfsd-gateway.service >/etc/systemd/system/bfsd-gateway.service
cat >>/etc/systemd/system/bfsd-gateway.service <<END
`+statusDropIn(l.t)+`END
systemctl daemon-reload
systemctl restart bfsd-gateway
stat -f /mnt/bfsd`)
	targets := regexp.MustCompile(`"(\w+\.example):(\d+)"`).FindAllStringSubmatch(kit.Read(l.t, deployDir+"prometheus/prometheus.yml"), -1)
	if len(targets) < 5 {
		l.t.Fatalf("prometheus.yml has the targets %q, want four replicas and a gateway", targets)
	}
	ctx, cancel := context.WithTimeout(l.t.Context(), time.Minute)
	defer cancel()
	for _, target := range targets {
		machine := target[1]
		if l.hosts[machine] == nil {
			machine = desk
		}
		conn, err := l.hub.Dial(ctx, net.JoinHostPort(l.address(machine), target[2]))
		if err != nil {
			l.t.Errorf("Prometheus does not reach %s: %v", target[0], err)
			continue
		}
		context.AfterFunc(ctx, func() { conn.Close() })
		fmt.Fprintf(conn, "GET /metrics HTTP/1.0\r\nHost: %s\r\n\r\n", conn.RemoteAddr())
		if answer, err := io.ReadAll(conn); err != nil || !bytes.Contains(answer, []byte("\nbfsd_")) {
			l.t.Errorf("%s serves no metrics: %v\n%.200s", target[0], err, answer)
		}
	}
}

// nft runs commands of nftables in the lab's switch.
func (l *lab) nft(commands string) string {
	l.t.Helper()
	return kit.Output(l.t, l.hub.Command(l.t.Context(), prereq.Program(l.t, "nft"), commands))
}
