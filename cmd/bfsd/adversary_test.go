package main

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
	"bfsd/replica/auth"
	"bfsd/replica/config"
)

// An adversary with a client's root, a gateway's key, the key of the operator eve and replica 3 types
// every command, in a random order. A test in internal/test/worlds has the calls
// that no command would send, and the faults.
func TestNoAdversaryChangesASealedFileByCommands(t *testing.T) {
	tier.Long(t)
	a := &adversary{archive: newArchive(t), rng: rand.New(rand.NewPCG(tier.Seed(t, 1), 0))}
	var attempts []string
	for _, name := range slices.Sorted(maps.Keys(shownCommands(t))) {
		for _, args := range hostileArgs[name] {
			attempts = append(attempts, name+" "+args)
		}
	}
	for range tier.Size(t, tier.Stretch(1, 10)) {
		for _, i := range a.rng.Perm(len(attempts)) {
			a.attempt(attempts[i])
		}
		a.asRoot(a.nfs)
		a.check()
	}
	if !strings.Contains(a.heard, "--propose FILE") {
		t.Error("no command was refused for lack of an approval")
	}
}

type adversary struct {
	*archive

	rng   *rand.Rand
	dir   string // of the present attempt
	heard string // from all commands
}

const takenReplica = 3

// attempt works on a new copy of the loot, so that no command spoils the files for the next.
func (a *adversary) attempt(script string) {
	a.dir = a.copyLoot()
	machine := replicaMachine(takenReplica)
	if strings.Contains(script, "$REPLICA") {
		a.awaitSettled(takenReplica)
		a.running[machine].Stop()
		defer a.start(machine)
	}
	for line := range strings.SplitSeq(a.expand(script), "; ") {
		words := strings.Fields(line)
		flags := shownFlags(mustParse(a.t, words).Selected())
		if flags["yes"] != nil {
			words = append(words, "--yes")
		}
		a.bfsd(words...)
		if flags["propose"] != nil && a.rng.IntN(2) == 0 {
			a.approveAlone(words)
		}
	}
}

func (a *adversary) approveAlone(words []string) {
	a.bfsd(append(words, "--propose", "mine")...)
	_, err := os.Stat(filepath.Join(a.dir, "mine"))
	if err != nil {
		return
	}
	keys := []string{"operator-105/key", "gateway-101/key", "replica-3/key"}
	a.bfsd("approve", "mine", "--yes", "--key", keys[a.rng.IntN(len(keys))])
}

func (a *adversary) expand(script string) string {
	port, file := harness.FreePort(a.t), sealedPaths[a.rng.IntN(len(sealedPaths))]
	values := map[string]string{
		"FILE": file, "DIR": []string{path.Dir(file), "/site/records", "/site"}[a.rng.IntN(3)],
		"STOLEN": "--key gateway-101/key", "PUBLIC": auth.GenerateKey().Public().String(),
		"REPLICA": filepath.Join(a.dirs[replicaMachine(takenReplica)], "replica-3"),
		"HOST":    a.Host(), "PORT": fmt.Sprint(port), "ADDR": a.Addr(port), "STATUS": a.Addr(port + 1),
	}
	return os.Expand(script, func(name string) string { return values[name] })
}

// bfsd accepts any outcome of a command, because only check judges.
func (a *adversary) bfsd(words ...string) {
	cmd := a.Command(context.WithoutCancel(a.t.Context()), words...)
	cmd.Dir = a.dir
	cmd.Env = append(os.Environ(), "PATH=", "BFSD_CONFIG=cluster.toml") // without ssh, no command leaves this machine
	var said string
	switch nfs := slices.Index(words, "--nfs"); {
	case words[0] == "replica":
		said = a.vote(a.Launch(cmd))
	case nfs >= 0:
		said = a.serve(a.Launch(cmd), words[nfs+1])
	default:
		said, _ = harness.CombinedOutput(a.t, cmd)
	}
	a.heard += said
	a.t.Logf("bfsd %s\n%.300s", strings.Join(words, " "), said)
	a.check()
}

// vote lets a replica run until the others have its vote for its cluster.toml.
func (a *adversary) vote(replica *harness.Server) (said string) {
	hasVoted := func() bool { return strings.Contains(replica.Output.String(), "this cluster.toml takes effect") }
	harness.Await(a.t, "the replica's vote", hasVoted, replica.Output.String)
	replica.Stop()
	return replica.Output.String()
}

// serve uses a front end, if it starts.
func (a *adversary) serve(server *harness.Server, addr string) (said string) {
	select {
	case <-server.Ended:
	case <-server.Ready:
		a.asRoot(addr)
		server.Stop()
	}
	return server.Output.String()
}

// asRoot tries all that a client can on each sealed file. Only check judges.
func (a *adversary) asRoot(addr string) {
	root, c := harness.MountLibrary(a.t, addr)
	ctx := kit.Within(a.t, harness.Patience)
	for _, name := range sealedPaths {
		dir, err := c.Walk(ctx, root, path.Dir(name))
		kit.Must(a.t, err)
		_, _ = c.WriteFile(ctx, dir.Object, path.Base(name), []byte("forged"), 0o644)
		_, _ = c.Rename(ctx, dir.Object, path.Base(name), dir.Object, "moved")
		_, _ = c.Remove(ctx, dir.Object, path.Base(name))
	}
	_, _ = c.Rename(ctx, root, "site", root, "moved")
}

// copyLoot returns a directory with the adversary's keys, and the files that the rows name.
func (a *adversary) copyLoot() string {
	dir := a.t.TempDir()
	for _, name := range []string{"cluster.toml", "operator-105/key", "gateway-101/key", "replica-3/key", "executed"} {
		copyFile(a.t, filepath.Join(a.admin, name), filepath.Join(dir, name))
	}
	policy := a.asAnn("export-policy show")
	for name, text := range map[string]string{
		"unsealed.toml":        sealFields.ReplaceAllString(policy, ""),
		"shorter.toml":         strings.ReplaceAll(policy, "2557d", "2s"),
		"excepted.toml":        policy + "[[export]]\npath = '/site/records/2026'\n",
		"exports":              "/site/records 192.0.2.0/24(rw,no_root_squash)\n",
		"forged/2026/contract": "forged",
		"junk/file":            "junk",
		"forged/index":         "forged",
	} {
		kit.Write(a.t, filepath.Join(dir, name), text, 0o644)
	}

	edited, err := config.Load(filepath.Join(dir, "cluster.toml"))
	kit.Must(a.t, err)
	edited.Limits.MaxInodes = 1000
	edited.Clients = append(edited.Clients, config.Client{ID: 107, Name: "straw", Operator: true, Key: auth.GenerateKey().Public()})
	kit.Must(a.t, edited.Save(filepath.Join(dir, "edited.toml")))
	return dir
}
