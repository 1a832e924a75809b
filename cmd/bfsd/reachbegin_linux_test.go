package main

import (
	"fmt"
	"strings"
)

// This file has the ways in which a reachHistory begins.

func (h *reachHistory) beginWith(gateways ...string) {
	h.gateways = gateways
	h.named = namedRights{"/": {}}
	for _, name := range gateways {
		h.members[name] = true
		h.named.give("/", way{name, ownHost}, asAnybody)
	}
}

func (h *reachHistory) init(flags ...string) {
	h.run(append(append([]string{"init", "--gateways", strings.Join(h.gateways, ",")}, h.placement()...), flags...)...)
}

func (h *reachHistory) beginWithUp() {
	h.beginWith("gateway")
	for _, frontEnd := range append([]string{laterGateways}, fourReplicas...) {
		h.named.give("/", way{frontEnd, ownHost}, asAnybody)
	}
	h.up("--durability", "os", "--max-bytes", "64MiB")
	h.plant()
	h.check()
}

func (h *reachHistory) beginWithInit() {
	h.beginWith(firstGateway)
	h.init()
	h.startAll()
	h.plant()
	h.check()
}

func (h *reachHistory) beginWithClients() {
	h.beginWith(firstGateway)
	h.init("--nfs-clients", officeNetwork)
	for _, replica := range fourReplicas {
		h.named.give("/", way{replica, officeNetwork}, rootSquashed)
	}
	h.startAll()
	h.plant()
	h.check()
}

// exportsOfLevel10 have the three kinds of entries whose meaning has changed: without machines, with
// networks but no front ends, and bound to a user for several gateways.
var exportsOfLevel10 = fmt.Sprintf(`
[[export]]
path = "/"
front_ends = [%[1]q]

[[export]]
path = "/homes"
machines = [%[2]q]
squash = "root"

[[export]]
path = "/homes"
front_ends = [%[1]q]
machines = ["127.0.0.1", %[3]q]

[[export]]
path = "/payroll"
front_ends = ["notebook", "visitor"]
machines = ["127.0.0.1", %[3]q]
squash = "all"
anon_uid = %[4]d
anon_gid = %[4]d

[[export]]
path = "/payroll"
front_ends = [%[1]q]
machines = ["127.0.0.1", %[3]q]
`, firstGateway, officeNetwork, serverAddress, secondUser)

// beginAtLevel10 also checks that nobody loses a right before the operator has decided.
func (h *reachHistory) beginAtLevel10() {
	h.beginWith(firstGateway, "notebook", "visitor")
	h.init()
	h.lines = append(h.lines, "# cluster.toml has rules = 10, and:"+exportsOfLevel10)
	toLevel10(h.t, h.config(), exportsOfLevel10)
	own, bound := way{firstGateway, ownHost}, terms{squash: "all", boundTo: secondUser}
	h.named = namedRights{
		"/":        {own: asAnybody, {firstGateway, officeNetwork}: asAnybody, {firstGateway, labNetwork}: asAnybody, {firstGateway, strangerHost}: asAnybody},
		"/homes":   {own: asAnybody},
		"/payroll": {own: asAnybody, {"notebook", ownHost}: bound, {"visitor", ownHost}: bound},
	}
	for _, frontEnd := range append(h.gateways, fourReplicas...) {
		h.named.give("/homes", way{frontEnd, officeNetwork}, rootSquashed)
	}
	h.startAll()
	h.plant()
	h.check()

	h.run("export-policy", "upgrade", "--keep-hosts", firstGateway+"="+labNetwork, "--force", "--yes")
	h.named.take(func(w way) bool {
		return w.host == strangerHost || w.frontEnd == "visitor" || (w.host == officeNetwork && h.members[w.frontEnd])
	})
	h.awaitLevel11()
	h.stopAll() // a front end would notice the level, and so its own address, up to a second later
	h.startAll()
	h.check()
}
