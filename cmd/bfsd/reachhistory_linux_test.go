package main

import (
	"crypto/tls"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"bfsd/internal/cluster/clusterdir"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
	"bfsd/replica/config"
)

// firstGateway is the one that bfsd up runs, unless that has made the cluster. Its own host keeps all rights.
const firstGateway = "frontdesk"

// reachHistory runs documented commands on real processes, and records what they name.
type reachHistory struct {
	*twoHosts

	rng   *rand.Rand
	lines []string
	names int // given out
	named namedRights

	members      map[string]bool // false: revoked
	gateways     []string
	withTLS      []string
	machines     []string
	certificates map[string]*tls.Config // also of revoked machines

	running     map[string]*harness.Server // by gateway
	nfs         map[string]string          // by front end
	statusPorts map[string]string          // by gateway
	planted     map[string]plantedDir
	files       atomic.Uint32 // made by probes
}

// After a history, every account of every host calls every front end, and gets exactly what the
// commands have named. Four seeds in a row have all beginnings. In the check they share the kinds of
// steps among them, and from the second tier on each history has all.
func TestNobodyReachesMoreThanACommandNamed(t *testing.T) {
	tier.Check(t)
	first := tier.Seed(t, tier.Drawn(t))
	for i := range uint64(tier.Size(t, tier.Stretch(4, 16))) {
		seed := first + i
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			h := &reachHistory{
				twoHosts: newTwoHosts(t), rng: rand.New(rand.NewPCG(seed, 0)),
				members: map[string]bool{}, certificates: map[string]*tls.Config{},
			}
			beginnings := []func(){h.beginWithUp, h.beginWithInit, h.beginAtLevel10, h.beginWithClients}
			beginnings[seed%uint64(len(beginnings))]()
			steps := []func(){
				h.shareByUp, h.restoreAfterRevocation, h.succeedGateways, h.startWithOldFile,
				h.addGateway, h.onlyRestrict, h.allowOwnHost, h.addGatewayWithExport,
				h.closeReplicas, h.exportDirectory, h.restrictEntry, h.removeMachine,
				h.bindGateway, h.openAndClose, h.allowNetwork, h.addGatewayLike,
				h.allowNetwork, h.addMachine, h.replaceEncryptedKey, h.allowNetwork,
			}
			steps = stepsOfTier(steps, seed)
			h.rng.Shuffle(len(steps), func(a, b int) { steps[a], steps[b] = steps[b], steps[a] })
			for _, step := range steps {
				step()
			}
			h.ask(h.visitors(), reachUsers...)
			h.askMembers()
			h.askStatusPorts()
		})
	}
}

func everyNth(steps []func(), first, n int) (some []func()) {
	for i := first; i < len(steps); i += n {
		some = append(some, steps[i])
	}
	return some
}

func (h *reachHistory) failf(format string, args ...any) {
	h.t.Helper()
	h.t.Fatalf("%s\nAfter the last command: %s", strings.Join(h.lines, "\n"), fmt.Sprintf(format, args...))
}

func (h *reachHistory) pick(from ...string) string { return from[h.rng.IntN(len(from))] }

func (h *reachHistory) newName(kind string) string {
	h.names++
	return fmt.Sprint(kind, h.names)
}

// check asks between commands, and so only as root, who shows each kind of squashing, and only at the
// gateways and one replica.
func (h *reachHistory) check() {
	h.t.Helper()
	asked := append([]string{h.pick(fourReplicas...)}, h.gateways...)
	h.ask(slices.DeleteFunc(h.visitors(), func(v visitor) bool { return !v.reserved || !slices.Contains(asked, v.frontEnd) }), 0)
}

// try runs a command on the cluster, which may fail.
func (h *reachHistory) try(args ...string) (ok bool, said string) {
	h.t.Helper()
	h.lines = append(h.lines, strings.Join(args, " "))
	if !slices.Contains(args, "--dir") {
		args = append(args, "--config", h.config())
	}
	code, said := h.exit(args...)
	return code == 0, said
}

func (h *reachHistory) run(args ...string) string {
	h.t.Helper()
	ok, said := h.try(args...)
	if !ok {
		h.failf("it fails:\n%s", said)
	}
	return said
}

// withSquash adds the flag, unless the default is meant.
func withSquash(squash string, args ...string) []string {
	if squash == "" {
		return args
	}
	return append(args, "--squash", squash)
}

func (h *reachHistory) cluster() *config.Cluster {
	cluster, err := config.Load(h.config())
	kit.Must(h.t, err)
	return cluster
}

// home is the directory of a member's key.
func (h *reachHistory) home(name string) string {
	clients := h.cluster().Clients
	return clusterdir.Client(h.dir, &clients[slices.IndexFunc(clients, func(c config.Client) bool { return c.Name == name })])
}

// up starts the replicas and the first gateway.
func (h *reachHistory) up(flags ...string) {
	h.lines = append(h.lines, "up --nfs "+sharedNFS+" "+strings.Join(flags, " "))
	up := h.start(append([]string{"up", "--dir", h.dir, "--nfs", sharedNFS}, flags...)...)
	h.checkMounts(up.Output.String())
	h.running = map[string]*harness.Server{h.first(): up}
	h.nfs = map[string]string{h.first(): sharedNFS}
	h.statusPorts = map[string]string{h.first(): "12080"}
	for i, r := range h.cluster().Replicas {
		h.nfs[fourReplicas[i]] = r.NFS
	}
	h.run("wait")
}

func (h *reachHistory) first() string { return h.gateways[0] }

// startGateway lets an added gateway listen on all addresses, as docs/tls.md does.
func (h *reachHistory) startGateway(name string) {
	h.names++
	port, status := fmt.Sprint(13000+h.names), fmt.Sprint(14000+h.names)
	h.running[name] = h.start("gateway", "--config", h.config(), "--key", filepath.Join(h.home(name), "key"),
		"--nfs", "0.0.0.0:"+port, "--status", h.unitStatusHost()+":"+status)
	h.checkMounts(h.running[name].Output.String())
	h.nfs[name] = serverAddress + ":" + port
	h.statusPorts[name] = status
}

func (h *reachHistory) startAll(flags ...string) {
	h.up(flags...)
	for _, name := range h.gateways[1:] {
		h.startGateway(name)
	}
}

func (h *reachHistory) stopAll() {
	for _, name := range slices.Backward(h.gateways) {
		h.running[name].Stop()
	}
}

// stepsOfTier leaves a history of the check a quarter of the steps. Its four seeds catch all recorded bugs.
func stepsOfTier(steps []func(), seed uint64) []func() {
	return tier.Daily(everyNth(steps, int(seed%4), 4), steps)
}
