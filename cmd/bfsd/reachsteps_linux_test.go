package main

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"bfsd/internal/test/kit"
)

// This file has the steps of a reachHistory. Each runs commands, records what they name, and asks.

// gatewaysMost bounds the time that asking takes.
const gatewaysMost = 3

// newGateway runs gateway add. The caller records what its flags name.
func (h *reachHistory) newGateway(squash string, flags ...string) string {
	name := h.newName("laptop")
	h.run(withSquash(squash, append([]string{"gateway", "add", name}, flags...)...)...)
	h.members[name] = true
	h.gateways = append(h.gateways, name)
	if len(flags) > 0 { // they name its directories
		h.named.take(func(w way) bool { return w.frontEnd == laterGateways })
	}
	h.named.addGateway(name, squash)
	h.startGateway(name)
	return name
}

func (h *reachHistory) removeGateway(name string) {
	h.running[name].Stop()
	h.run("gateway", "remove", name, "--yes")
	h.members[name] = false
	h.gateways = slices.DeleteFunc(h.gateways, func(g string) bool { return g == name })
	h.withTLS = slices.DeleteFunc(h.withTLS, func(g string) bool { return g == name })
	delete(h.nfs, name)
	delete(h.statusPorts, name)
	h.named.take(func(w way) bool { return w.frontEnd == name })
}

func (h *reachHistory) makeRoom() {
	if len(h.gateways) == gatewaysMost {
		h.removeGateway(h.pick(h.gateways[1:]...))
	}
}

// addedGateway returns another one than the first.
func (h *reachHistory) addedGateway() string {
	if len(h.gateways) == 1 {
		h.addGateway()
	}
	return h.pick(h.gateways[1:]...)
}

func (h *reachHistory) addGateway() {
	h.makeRoom()
	others, squash := slices.Clone(h.gateways), h.pick("", "", "none")
	h.named.addLikeAll(h.newGateway(squash), squash, others)
	h.check()
}

func (h *reachHistory) addGatewayWithExport() {
	h.makeRoom()
	dir := h.pick(reachDirs...)
	h.named.give(dir, way{h.newGateway("", "--export", dir), ownHost}, rootSquashed)
	h.check()
}

func (h *reachHistory) addGatewayLike() {
	h.makeRoom()
	model := h.pick(h.gateways...)
	h.named.addLike(h.newGateway("", "--like", model), model)
	h.check()
}

// succeedGateways adds a gateway where only one is left, which has several directories.
func (h *reachHistory) succeedGateways() {
	if len(h.named) == 1 {
		h.exportDirectory()
	}
	for len(h.gateways) > 1 {
		h.removeGateway(h.gateways[1])
	}
	h.addGateway()
}

func (h *reachHistory) allow(dir string, w way, squash string, readOnly bool) {
	args := withSquash(squash, "export-policy", "allow", "--front-end", w.frontEnd, "--export", dir)
	if w.isNetwork() {
		args = append(args, "--nfs-clients", w.host)
	}
	if readOnly {
		args = append(args, "--read-only")
	}
	h.run(args...)
	t, own := flagged(squash), h.named.in(dir)[way{w.frontEnd, ownHost}]
	if squash == "" && own.squash == "all" {
		t = own
	}
	t.readOnly = readOnly || own.readOnly
	h.named.give(dir, w, t)
}

func (h *reachHistory) allowNetwork() {
	w := way{h.pick(h.pick(h.gateways...), h.pick(fourReplicas...)), h.pick(officeNetwork, labNetwork)}
	h.allow(h.pick(reachDirs...), w, h.pick("", "", "none", "all"), h.rng.IntN(3) == 0)
	h.check()
}

// allowOwnHost gives a directory to a front end that lacks it, if there is one.
func (h *reachHistory) allowOwnHost() {
	dir := h.pick(reachDirs...)
	for _, frontEnd := range append(slices.Clone(h.gateways), fourReplicas...) {
		w := way{frontEnd, ownHost}
		if !h.named.has(dir, w) {
			h.allow(dir, w, "", h.rng.IntN(2) == 0)
			h.check()
			return
		}
	}
}

// policy returns the policy in force: the line with its version, and its entries.
func (h *reachHistory) policy() (version, entries string) {
	_, text := h.exit("export-policy", "show", "--config", h.config())
	version, entries, _ = strings.Cut(text, "[[export]]")
	return version, "[[export]]" + entries
}

func (h *reachHistory) policyFile(parts ...string) string {
	return kit.Write(h.t, filepath.Join(h.t.TempDir(), "policy.toml"), strings.Join(parts, "\n"), 0o600)
}

// withEntry returns a file in which an entry comes before those in force.
func (h *reachHistory) withEntry(dir string, fields ...string) string {
	h.lines = append(h.lines, fmt.Sprintf("# a first entry for %s: %s", dir, strings.Join(fields, "; ")))
	version, entries := h.policy()
	return h.policyFile(version, "[[export]]", fmt.Sprintf("path = %q", dir), strings.Join(fields, "\n"), entries)
}

func tomlList(field string, values ...string) string {
	return field + " = ['" + strings.Join(values, "', '") + "']"
}

// exportDirectory writes an entry without machines. A new export inherits nothing.
func (h *reachHistory) exportDirectory() {
	dir := h.pick(reachDirs[1:]...)
	h.run("export-policy", "set", h.withEntry(dir, tomlList("front_ends", h.first())))
	if h.named[dir] == nil {
		h.named[dir] = map[way]terms{{h.first(), ownHost}: asAnybody}
	}
	h.check()
}

// onlyRestrict writes an entry that names nobody. It may be refused, but must give nothing.
func (h *reachHistory) onlyRestrict() {
	dir, before := h.pick(h.named.exported()...), h.named.clone()
	_, entries := h.policy()
	accepted, _ := h.try("export-policy", "set", h.withEntry(dir, "read_only = true", "squash = 'root'"))
	if !accepted {
		h.check()
		return
	}
	for w, t := range h.named[dir] {
		if w.host == ownHost {
			t.readOnly = true
			h.named[dir][w] = t.withoutRoot()
		}
	}
	h.check()
	version, _ := h.policy()
	h.run("export-policy", "set", "--force", h.policyFile(version, entries))
	h.named = before
}

// restrictEntry admits a network at two front ends, and takes one of them out again.
func (h *reachHistory) restrictEntry() {
	gateway, replica, dir := h.pick(h.gateways...), h.pick(fourReplicas...), h.pick(h.named.exported()...)
	h.run("export-policy", "set", h.withEntry(dir, tomlList("front_ends", gateway, replica), tomlList("machines", labNetwork), "read_only = true", "squash = 'root'"))
	args := []string{"export-policy", "restrict", "1", "--front-end", replica}
	if h.named.has(dir, way{gateway, labNetwork}) {
		args = append(args, "--force") // its former rights return
	}
	h.run(args...)
	h.named.give(dir, way{replica, labNetwork}, terms{readOnly: true, squash: "root"})
	h.check()
}

// bindGateway follows "Bind a gateway to one user", and then adds a gateway like that one.
func (h *reachHistory) bindGateway() {
	h.makeRoom()
	name, dir := h.addedGateway(), h.pick(h.named.exported()...)
	h.run("export-policy", "set", h.withEntry(dir, tomlList("front_ends", name), "squash = 'all'", "read_only = false", fmt.Sprint("anon_uid = ", secondUser), fmt.Sprint("anon_gid = ", secondUser)))
	h.named.give(dir, way{name, ownHost}, terms{squash: "all", boundTo: secondUser})
	h.named.addLike(h.newGateway("", "--like", name), name)
	h.check()
}

// openAndClose spells everybody out, and then limits the gateway to a network.
func (h *reachHistory) openAndClose() {
	h.makeRoom()
	dir := h.pick(h.named.exported()...)
	name := h.newGateway("", "--export", dir)
	h.run("export-policy", "set", h.withEntry(dir, tomlList("front_ends", name), tomlList("machines", "0.0.0.0/0", "::/0"), "squash = 'root'"))
	for _, host := range []string{ownHost, officeNetwork, labNetwork, strangerHost} {
		h.named.give(dir, way{name, host}, rootSquashed)
	}
	h.check()
	h.run("export-policy", "close", "--front-end", name, "--nfs-clients", officeNetwork)
	h.named.take(func(w way) bool { return w == way{name, labNetwork} || w == way{name, strangerHost} })
	h.check()
}

func (h *reachHistory) closeReplicas() {
	args, network := []string{"export-policy", "close"}, h.pick(officeNetwork, labNetwork)
	served := slices.ContainsFunc(fourReplicas, func(replica string) bool { return h.named.serves(way{replica, network}) })
	if served {
		args = append(args, "--nfs-clients", network)
		h.shareReplicas(network)
	}
	h.run(args...)
	h.named.closeReplicas(network)
	h.check()
}

// shareReplicas records the --nfs-clients of close and restore, which can only name a single export.
func (h *reachHistory) shareReplicas(network string) {
	for _, replica := range fourReplicas {
		w := way{replica, network}
		if len(h.named) == 1 && !h.named.serves(w) {
			h.named.share(w, "")
		}
	}
}

// newMachine admits a host with a certificate at one gateway, while others may offer TLS, too.
func (h *reachHistory) newMachine() string {
	name, via, dir := h.newName("tablet"), h.pick(h.gateways...), h.pick(h.named.exported()...)
	if !slices.Contains(h.withTLS, via) {
		h.run("tls", "enable", via, serverAddress)
		h.withTLS = append(h.withTLS, via)
	}
	said := h.run("machine", "add", name, "--export", dir, "--front-end", via)
	h.checkMounts(said)
	for _, other := range h.named.exported() {
		// The command names the exports below the directory that keep their own rules.
		below := dir == "/" && !strings.Contains(said, other+" has rules of its own")
		if other == dir || below {
			h.named.give(other, way{via, name}, rootSquashed)
		}
	}
	files := filepath.Join(h.dir, "machine-"+name)
	pair, err := tls.LoadX509KeyPair(filepath.Join(files, "machine.crt"), filepath.Join(files, "machine.key"))
	kit.Must(h.t, err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(kit.Read(h.t, filepath.Join(files, "ca.crt"))))
	h.certificates[name] = &tls.Config{Certificates: []tls.Certificate{pair}, RootCAs: roots, ServerName: serverAddress, NextProtos: []string{"sunrpc"}}
	h.machines = append(h.machines, name)
	return name
}

func (h *reachHistory) addMachine() {
	h.newMachine()
	h.check()
}

func (h *reachHistory) revoke(name string) {
	h.run("machine", "remove", name, "--yes")
	h.named.take(func(w way) bool { return w.host == name })
	h.machines = slices.DeleteFunc(h.machines, func(m string) bool { return m == name })
}

func (h *reachHistory) removeMachine() {
	if len(h.machines) == 0 {
		h.addMachine()
	}
	h.revoke(h.pick(h.machines...))
	h.check()
}

func (h *reachHistory) shareByUp() {
	network, squash := h.pick(officeNetwork, labNetwork), h.pick("", "none")
	for _, ways := range h.named {
		for w, t := range ways {
			if w.host == network && t.squash == "none" {
				squash = "" // an operator has chosen where root keeps its rights
			}
		}
	}
	h.stopAll()
	h.startAll(withSquash(squash, "--nfs-clients", network)...)
	for _, name := range h.gateways {
		h.named.share(way{name, network}, squash)
	}
	h.check()
}

// startWithOldFile runs the replicas with a file that has a new operator, and then with one that
// lacks that operator, and has a gateway that was removed.
func (h *reachHistory) startWithOldFile() {
	removed, operator := h.addedGateway(), h.newName("colleague")
	old := kit.Read(h.t, h.config())
	h.run("operator", "add", operator)
	h.members[operator] = true
	h.removeGateway(removed)
	current, key := kit.Read(h.t, h.config()), filepath.Join(h.home(operator), "key")
	h.stopAll()
	h.up()
	h.run("snapshot", "create", h.newName("daily"))
	h.running[h.first()].Stop()

	h.lines = append(h.lines, "# cluster.toml is that from before operator add")
	kit.Write(h.t, h.config(), old, 0o644)
	h.startAll()
	h.check()
	kit.Write(h.t, h.config(), current, 0o644)
	h.askMembers()
	h.run("snapshot", "create", h.newName("daily"), "--key", key)
}

// replaceEncryptedKey fails if a key loses its passphrase before a command says so.
func (h *reachHistory) replaceEncryptedKey() {
	name := h.newName("colleague")
	h.run("operator", "add", name, "--encrypt", kit.Write(h.t, filepath.Join(h.t.TempDir(), "passphrase"), "correct horse\n", 0o600))
	h.members[name] = true
	inClear := func() bool {
		_, err := keyFlags{}.read(filepath.Join(h.home(name), "key"))
		return err == nil
	}
	replaced, said := h.try("key", "replace", name, "--yes")
	if replaced || inClear() {
		h.failf("the key has lost its passphrase:\n%s", said)
	}
	h.run("key", "replace", name, "--yes", "--no-encrypt")
	if !inClear() {
		h.failf("the key has kept its passphrase")
	}
}

// restoreAfterRevocation names one of two machines and at most one of two networks that a backup admits.
func (h *reachHistory) restoreAfterRevocation() {
	kept, revoked := h.newMachine(), h.newMachine()
	h.allow(h.pick(reachDirs...), way{h.first(), labNetwork}, "", false)
	h.check()
	archive := filepath.Join(h.t.TempDir(), "backup.tar")
	h.run("backup", "create", "--output", archive)
	h.revoke(revoked)
	h.stopAll()

	copied := map[string]string{"operator": filepath.Join(h.home("operator"), "authority")}
	for _, name := range h.withTLS {
		copied[name] = filepath.Join(h.home(name), "tls")
	}
	h.dir = filepath.Join(h.t.TempDir(), "restored")
	args := append([]string{"backup", "restore", archive, "--no-trust", "--gateways", strings.Join(h.gateways, ","), "--machines", kept}, h.placement()...)
	network := h.pick("", officeNetwork)
	if network != "" {
		args = append(args, "--nfs-clients", network)
		h.shareReplicas(network)
		h.named.closeReplicas(network)
	}
	h.run(args...)
	h.named.take(func(w way) bool { return !slices.Contains([]string{ownHost, network, kept}, w.host) })
	h.machines = []string{kept}
	for name := range h.members {
		h.members[name] = slices.Contains(h.gateways, name)
	}
	for name, from := range copied {
		kit.Must(h.t, os.Rename(from, filepath.Join(h.home(name), filepath.Base(from))))
	}
	h.startAll()
	h.plant()
	h.check()
}
