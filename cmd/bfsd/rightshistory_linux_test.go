package main

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/pelletier/go-toml/v2"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
	"bfsd/nfs/nfs3"
	"bfsd/replica/config"
)

// rightsHistory runs an operator's commands on a real cluster, and remembers what they have given.
type rightsHistory struct {
	t     *testing.T
	rng   *rand.Rand
	dir   string
	up    *harness.Server
	lines []string
	names int // given to members
	now   map[string]memberRights

	open  bool            // the policy is still that of a cluster on loopback: everything for this host
	bound map[string]bool // gateways that act as boundUser in /home
}

// A command about one member changes no other member's rights, and no key can do more than the table
// in docs/security.md says.
func TestMembersHaveOnlyTheRightsThatTheyWereGiven(t *testing.T) {
	tier.Check(t)
	first := tier.Seed(t, tier.Drawn(t))
	for i := range uint64(tier.Size(t, tier.Stretch(2, 12))) {
		t.Run(fmt.Sprint(first+i), func(t *testing.T) {
			h := newRightsHistory(t, first+i)
			// Each kind of step occurs in each history, and the cheap ones about gateways more often.
			steps := []func(){
				h.addGateway, h.addGateway, h.addGateway, h.removeGateway, h.removeAllGateways, h.bind, h.bind, h.takeOut, h.takeOut,
				h.addKey, h.removeKey, h.replaceKey, h.addClientHost, h.closeGateway, h.closeReplicas, h.changeReplicas, h.restore,
			}
			h.rng.Shuffle(len(steps), func(a, b int) { steps[a], steps[b] = steps[b], steps[a] })
			for _, step := range steps {
				step()
			}
		})
	}
}

// Even seeds begin with --nfs-clients, and odd ones with everything for this host.
func newRightsHistory(t *testing.T, seed uint64) *rightsHistory {
	h := &rightsHistory{t: t, rng: rand.New(rand.NewPCG(seed, 0)), dir: filepath.Join(t.TempDir(), "cluster"), open: seed%2 == 1, bound: map[string]bool{}}
	flags := []string{"--durability", "os", "--max-bytes", "64MiB", "--gateways", h.pick("", "desk", "desk,laptop")}
	if !h.open {
		flags = append(flags, "--nfs-clients", clientNetwork, "--squash", "none")
	}
	h.lines = []string{"init " + strings.Join(flags, " ")}
	harness.Local(t).Init(h.dir, flags...)
	harness.CheckpointFrequently(t, h.dir)
	h.start()
	h.plant()
	h.observe()
	return h
}

// start runs bfsd up without its gateway, whose key the probes need.
func (h *rightsHistory) start() {
	keys, err := filepath.Glob(filepath.Join(h.dir, "gateway-*", "key"))
	kit.Must(h.t, err)
	for _, key := range keys {
		kit.Must(h.t, os.Rename(key, key+".aside"))
	}
	s := harness.Local(h.t)
	port := s.NFSPort()
	h.up = s.Launch(s.Command(context.WithoutCancel(h.t.Context()), "up", "--dir", h.dir, "--nfs", s.Addr(port), "--status", s.Addr(port+49)))
	cliOK(h.t, "wait", "--config", h.config())
	for _, key := range keys {
		kit.Must(h.t, os.Rename(key+".aside", key))
	}
}

func (h *rightsHistory) plant() {
	cluster, err := config.Load(h.config())
	kit.Must(h.t, err)
	host := dialNFSFrom(h.t, networkHost, cluster.Replicas[0].NFS)
	defer host.Close()
	c, ctx := host.As(0, 0), h.t.Context()
	root, err := c.Mount(ctx, "/")
	kit.Must(h.t, err)
	home, err := c.Mkdir(ctx, root, "home", nfs3.Sattr{Mode: new(uint32(0o755))})
	kit.Must(h.t, err)
	for _, dir := range []nfs3.FH{root, home.Object} {
		for _, owner := range probedOwners {
			_, err := c.Create(ctx, dir, ownFile(owner), nfs3.Guarded, nfs3.Sattr{Mode: new(uint32(0o600)), UID: &owner})
			kit.Must(h.t, err)
		}
	}
}

func (h *rightsHistory) config() string { return filepath.Join(h.dir, "cluster.toml") }

func (h *rightsHistory) pick(from ...string) string { return from[h.rng.IntN(len(from))] }

func (h *rightsHistory) failf(format string, args ...any) {
	h.t.Helper()
	h.t.Fatalf("%s\nAfter the last command: %s", strings.Join(h.lines, "\n"), fmt.Sprintf(format, args...))
}

func (h *rightsHistory) run(args ...string) string {
	h.t.Helper()
	h.lines = append(h.lines, strings.Join(args, " "))
	code, out, errs := cliRun(h.t, append(args, "--config", h.config())...)
	if code != 0 {
		h.failf("exit code %d:\n%s%s", code, out, errs)
	}
	return out
}

func (h *rightsHistory) members(role string) []string {
	names := slices.Sorted(maps.Keys(h.now))
	return slices.DeleteFunc(names, func(name string) bool { return h.now[name].role != role })
}

func (h *rightsHistory) newName() string {
	h.names++
	return fmt.Sprint("member", h.names)
}

// someGateway adds one if there is none.
func (h *rightsHistory) someGateway() string {
	if len(h.members("gateway")) == 0 {
		h.addGateway()
	}
	return h.pick(h.members("gateway")...)
}

// observe asks the replicas, and checks the table of keys. It returns the rights before.
func (h *rightsHistory) observe() (before map[string]memberRights) {
	h.t.Helper()
	before, h.now = h.now, probeCluster(h.t, h.dir)
	for name, m := range h.now {
		for _, r := range m.can {
			if !h.tableAllows(name, m.role, r) {
				h.failf("%s, a %s, has the right %+v", name, m.role, r)
			}
		}
		if m.role == "operator" && !m.has(func(r right) bool { return r.verb == "signs commands" }) {
			h.failf("the operator %s signs no commands", name)
		}
	}
	return before
}

func (h *rightsHistory) tableAllows(name, role string, r right) bool {
	if r.dir == "" {
		return role == "operator" || (role == "backup" && r.verb == "audits")
	}
	actsAsAnother := r.caller != 0 && r.caller != r.owner
	switch {
	case actsAsAnother && !h.bound[name], role == "backup" && r.verb == "writes":
		return false
	case role == "replica":
		return h.open || r.from == networkHost
	}
	return h.open || role == "gateway"
}

// observeOnly fails if the rights of a member have changed for which mayChange does not hold.
func (h *rightsHistory) observeOnly(mayChange func(name string, m memberRights) bool) (before map[string]memberRights) {
	h.t.Helper()
	before = h.observe()
	all := maps.Clone(before)
	maps.Copy(all, h.now)
	for name, m := range all {
		if !mayChange(name, m) && !slices.Equal(before[name].can, h.now[name].can) {
			h.failf("the rights of %s have changed\nfrom %+v\nto   %+v", name, before[name].can, h.now[name].can)
		}
	}
	return before
}

// observeAbout fails if the rights of any other member than these have changed.
func (h *rightsHistory) observeAbout(names ...string) (before map[string]memberRights) {
	h.t.Helper()
	return h.observeOnly(func(name string, _ memberRights) bool { return slices.Contains(names, name) })
}

func (h *rightsHistory) wantNoMore(name string, most memberRights, than string) {
	h.t.Helper()
	for _, r := range h.now[name].can {
		if !slices.Contains(most.can, r) {
			h.failf("%s has the right %+v, which %s lacks", name, r, than)
		}
	}
}

func (h *rightsHistory) addGateway() {
	name, others := h.newName(), h.members("gateway")
	said := h.run("gateway", "add", name)
	h.observeAbout(name)
	for _, other := range others {
		if !h.open {
			h.wantNoMore(name, h.now[other], other)
		}
	}
	for _, dir := range probedDirs {
		uses := h.now[name].has(func(r right) bool { return r.dir == dir })
		if uses && strings.Contains(said, "It may not use "+dir+".") {
			h.failf("it can use %s, but the command says:\n%s", dir, said)
		}
	}
	if hasNone := len(h.now[name].can) == 0; hasNone != strings.Contains(said, "no rights") {
		h.failf("it has the rights %+v, but the command says:\n%s", h.now[name].can, said)
	}
}

func (h *rightsHistory) remove(name string) {
	h.run("gateway", "remove", name, "--yes")
	h.observeAbout(name)
}

func (h *rightsHistory) removeGateway() { h.remove(h.someGateway()) }

func (h *rightsHistory) removeAllGateways() {
	for _, name := range h.members("gateway") {
		h.remove(name)
	}
}

func (h *rightsHistory) addKey() {
	name := h.newName()
	h.run(append(strings.Fields(h.pick("operator add", "backup add-key")), name)...)
	h.observeAbout(name)
}

// removeKey spares the first operator and backup key, which the commands use.
func (h *rightsHistory) removeKey() {
	h.addKey()
	h.remove(fmt.Sprint("member", h.names))
}

func (h *rightsHistory) replaceKey() {
	h.run("key", "replace", h.pick(h.someGateway(), "backup", "operator"), "--yes")
	h.observeAbout()
}

func (h *rightsHistory) addClientHost() {
	via, name := h.someGateway(), h.newName()
	h.run("tls", "enable", via, "files.example")
	h.run("machine", "add", name, "--front-end", via, "--export", h.pick(probedDirs...))
	h.observeAbout()
	h.run("machine", "remove", name, "--yes")
	h.observeAbout()
}

// editPolicy does what an operator does with an editor.
func (h *rightsHistory) editPolicy(what string, edit func([]config.Export) []config.Export) {
	var policy config.ExportPolicy
	kit.Must(h.t, toml.Unmarshal([]byte(cliOK(h.t, "export-policy", "show", "--config", h.config())), &policy))
	policy.Exports = edit(policy.Exports)
	text, err := policy.Encode()
	kit.Must(h.t, err)
	h.lines = append(h.lines, fmt.Sprintf("# %s:\n%s", what, text))
	h.run("export-policy", "set", kit.Write(h.t, filepath.Join(h.t.TempDir(), "policy.toml"), string(text), 0o600))
}

// bind follows "Bind a gateway to one user" in docs/exports.md, and then adds gateways for other people.
func (h *rightsHistory) bind() {
	name := h.someGateway()
	h.editPolicy("bind "+name, func(all []config.Export) []config.Export {
		if !slices.ContainsFunc(all, func(e config.Export) bool { return e.Path == "/home" }) {
			for _, e := range slices.Clone(all) {
				e.Path = "/home"
				all = append(all, e)
			}
		}
		user := uint32(boundUser)
		return slices.Insert(all, 0, config.Export{Path: "/home", FrontEnds: []string{name}, Squash: config.SquashAll, AnonUID: &user, AnonGID: &user})
	})
	h.bound[name] = true
	h.observeAbout(name)
	h.addGateway()
	second := h.newName()
	h.run("gateway", "add", second, "--like", name)
	h.observeAbout(second)
}

// takeOut removes a gateway from the entries of /.
func (h *rightsHistory) takeOut() {
	if h.open {
		return
	}
	name := h.someGateway()
	h.editPolicy("take "+name+" out of /", func(all []config.Export) []config.Export {
		for i, e := range all {
			if at := slices.Index(e.FrontEnds, name); at >= 0 && e.Path == "/" {
				e.FrontEnds[at] = config.NoFrontEndName
				all[i] = e
			}
		}
		return all
	})
	h.observeAbout(name)
	if h.now[name].has(func(r right) bool { return r.dir == "/" }) {
		h.failf("%s can still use /: %+v", name, h.now[name].can)
	}
}

// closeGateway leaves a policy for everybody alone: that has no form without one front end.
func (h *rightsHistory) closeGateway() {
	if h.open {
		return
	}
	name := h.someGateway()
	h.run("export-policy", "close", "--front-end", name)
	before := h.observeAbout(name)
	h.wantNoMore(name, before[name], "its former self")
}

func (h *rightsHistory) closeReplicas() {
	h.run("export-policy", "close", "--nfs-clients", clientNetwork)
	wasOpen := h.open
	h.open = false
	before := h.observeOnly(func(_ string, m memberRights) bool { return wasOpen && m.role != "gateway" })
	for name := range h.now {
		h.wantNoMore(name, before[name], "its former self")
	}
}

func (h *rightsHistory) changeReplicas() {
	host := harness.Local(h.t).Host()
	port := fmt.Sprint(harness.FreePort(h.t))
	if len(h.members("replica")) > 4 || h.rng.IntN(4) == 0 {
		h.run("member", "replace", "2", "--host", host, "--port", port, "--yes")
		h.observeAbout()
		return
	}
	added := []string{"replica-4", "replica-5", "replica-6"}
	h.run("member", "grow", "--hosts", strings.Join([]string{host, host, host}, ","), "--port", port, "--yes")
	h.observeAbout(added...)
	h.wantEqualReplicas()
	h.run("member", "shrink", "--yes")
	h.observeAbout(added...)
}

func (h *rightsHistory) wantEqualReplicas() {
	h.t.Helper()
	for _, name := range h.members("replica") {
		if !slices.Equal(h.now[name].can, h.now["replica-0"].can) {
			h.failf("%s has the rights %+v, and replica-0 %+v", name, h.now[name].can, h.now["replica-0"].can)
		}
	}
}

// restore moves to a new cluster of four or seven replicas. One gateway's name goes to an operator.
func (h *rightsHistory) restore() {
	archive := filepath.Join(h.t.TempDir(), "backup.tar")
	renamed := h.someGateway()
	kept := slices.DeleteFunc(h.members("gateway"), func(name string) bool { return name == renamed })
	h.run("backup", "create", "--output", archive)
	h.up.Stop()

	h.dir = filepath.Join(h.t.TempDir(), "restored")
	hosts := slices.Repeat([]string{harness.Local(h.t).Host()}, 4+3*h.rng.IntN(2))
	args := []string{
		"backup", "restore", archive, "--no-trust", "--dir", h.dir, "--hosts", strings.Join(hosts, ","), "--port", fmt.Sprint(harness.FreePort(h.t)),
		"--durability", "os", "--gateways", strings.Join(kept, ","), "--operators", "operator," + renamed,
	}
	h.lines = append(h.lines, strings.Join(args, " "))
	cliOK(h.t, args...)
	harness.CheckpointFrequently(h.t, h.dir)
	h.start()
	delete(h.bound, renamed)
	h.observeOnly(func(name string, _ memberRights) bool { return !slices.Contains(kept, name) && name != "replica-0" })
	h.wantEqualReplicas()
}
