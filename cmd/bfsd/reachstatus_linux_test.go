package main

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
)

// This file asks what a stranger learns at the status ports, and reads the printed mount commands.

const snapshotName = "before-the-merger"

// unitStatusHost returns where the gateway's service has its status port.
func (h *reachHistory) unitStatusHost() string {
	unit := kit.Read(h.t, "../../deploy/bfsd-gateway.service")
	return regexp.MustCompile(`(?m)^ExecStart=.* --status (\S*):\d+`).FindStringSubmatch(unit)[1]
}

// statusPages returns all that a status port tells a host.
func (h *reachHistory) statusPages(from, addr string) (all string) {
	transport := &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) { return h.dial(origin{address: from}, addr) }}
	defer transport.CloseIdleConnections()
	for _, path := range []string{"/status", "/api/replica", "/api/top", "/api/cluster", "/metrics"} {
		request, err := http.NewRequestWithContext(h.t.Context(), http.MethodGet, "http://"+addr+path, nil)
		kit.Must(h.t, err)
		response, err := transport.RoundTrip(request)
		kit.Must(h.t, err)
		body, err := io.ReadAll(response.Body)
		kit.Must(h.t, err, response.Body.Close())
		all += string(body)
	}
	return all
}

// awaitSnapshot shows that a port has names to tell.
func (h *reachHistory) awaitSnapshot(from, addr string) {
	var told string
	harness.Await(h.t, "the snapshot's name at "+addr, func() bool {
		told = h.statusPages(from, addr)
		return strings.Contains(told, snapshotName)
	}, func() string { return told })
}

func (h *reachHistory) askStatusPorts() {
	h.run("snapshot", "create", snapshotName)
	for _, port := range h.statusPorts {
		_, err := h.dial(origin{address: strangerAddress}, net.JoinHostPort(serverAddress, port))
		if !errors.Is(err, syscall.ECONNREFUSED) {
			h.failf("a stranger is not refused at a gateway's status port %s: %v", port, err)
		}
		h.awaitSnapshot("127.0.0.1", "127.0.0.1:"+port)
	}
	secrets := []string{snapshotName, "/homes", "/payroll", officeAddress, labAddress}
	secrets = slices.Concat(secrets, []string{firstGateway}, h.gateways[1:], h.machines)
	for _, r := range h.cluster().Replicas {
		h.awaitSnapshot(serverAddress, r.Status)
		told := h.statusPages(strangerAddress, r.Status)
		for _, secret := range secrets {
			before, after, found := strings.Cut(told, secret)
			if found {
				h.failf("%s tells a stranger of %s: …%s%[2]s%.100[4]s…", r.Status, secret, before[max(0, len(before)-100):], after)
			}
		}
	}
}

// checkMounts wants a mount command in a text, and no set-user-id programs or devices by any.
func (h *reachHistory) checkMounts(said string) {
	h.t.Helper()
	mounts := regexp.MustCompile(`mount -t nfs .*`).FindAllString(said, -1)
	if len(mounts) == 0 {
		h.failf("it prints no mount command:\n%s", said)
	}
	for _, command := range mounts {
		if !strings.Contains(command, "nosuid,nodev") {
			h.failf("it prints %s", command)
		}
	}
}
