package e2e

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"bfsd/internal/cluster/clusterdir"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
	"bfsd/replica/config"
)

func (c *changing) refused(line, want string) {
	c.T.Helper()
	out, err := harness.CombinedOutput(c.T, c.Command(c.T.Context(), c.args(line)...))
	if err == nil || !strings.Contains(out, want) {
		c.T.Fatalf("bfsd %s: want a refusal with %q, got %v:\n%s", line, want, err, out)
	}
}

// interrupt kills a command when it prints a line. It reports whether the change is unfinished: on
// a busy machine the command may end first.
func (c *changing) interrupt(line, at string) (unfinished bool) {
	c.T.Helper()
	ctx, cancel := context.WithCancel(c.T.Context())
	defer cancel()
	cmd, out, seen := c.Command(ctx, c.args(line)...), &kit.Buffer{}, make(chan struct{})
	cmd.Stdout, cmd.Stderr = io.MultiWriter(out, &harness.LineWatch{Line: at, Seen: seen}), out
	go func() {
		select {
		case <-seen:
			cancel()
		case <-ctx.Done():
		}
	}()
	err := harness.Finish(c.T, cmd)
	if !strings.Contains(out.String(), at) {
		c.T.Fatalf("bfsd %s ended with %v before it said %q:\n%s", line, err, at, out)
	}
	_, err = os.Stat(filepath.Join(c.dir, "member-change.json"))
	return err == nil
}

// stumble makes a change with a command that is killed at each stage.
func (c *changing) stumble(line string, epoch uint64) {
	c.T.Helper()
	for _, stage := range []string{"is planned.", "is committed.", "works, and has a checkpoint of its own."} {
		if !c.interrupt(line, fmt.Sprint("Epoch ", epoch, " ", stage)) {
			return
		}
	}
	c.types(line, fmt.Sprint("Done: epoch ", epoch))
}

// elsewhere returns an operator on another machine, with a copy of today's cluster.toml.
func (c *changing) elsewhere() *changing {
	other := *c
	other.cluster = new(*c.cluster)
	other.dir = c.carry(filepath.Join(c.dir, "operator-102"))
	return &other
}

// startChanging runs a cluster on loopback, each replica with a cluster.toml of its own.
func startChanging(t *testing.T) *changing {
	t.Helper()
	c := newChanging(newCluster(harness.Local(t)))
	harness.InitFrequent(t, c.dir)
	c.startMembers()
	return c
}

func TestAnInterruptedChangeOfReplicasIsMadeOnce(t *testing.T) {
	tier.Long(t)
	takeTurn(t)
	c := startChanging(t)
	stale := c.elsewhere()
	c.stumble("member rotate-keys", 1)
	c.expect(1, 4)

	grow := "grow " + c.threeHere()
	c.interrupt("member "+grow, "Epoch 2 is planned.")
	c.refused("member rotate-keys", "bfsd member "+grow)
	stale.refused("member rotate-keys", "another change is planned")
	c.types("member list", "not finished: bfsd member "+grow)
	c.types("member cancel", "The plan is dropped")
	if _, err := os.Stat(clusterdir.Replica(c.dir, 4)); err == nil {
		t.Error("a join key outlives its cancelled change")
	}
	c.interrupt("member "+grow, "Epoch 2 is planned.")
	c.change(grow, "Done: epoch 2")
	c.types("member "+grow, "has made this change already")
	c.expect(2, 7)

	colleague := c.elsewhere()
	c.stumble("member shrink", 3)
	colleague.types("member shrink", "has made this change already", "The old replica 6")
	c.refused("member shrink", "fewer would tolerate no fault")
	stale.types("snapshot create later")
	stale.expect(3, 4)
}

func TestAChangeOfReplicasWaitsForNoDeadOne(t *testing.T) {
	tier.Long(t)
	takeTurn(t)
	c := startChanging(t)
	before := c.expect(0, 4)
	c.refused("member replace 3 --host "+c.Host(), "stop it first")
	c.members[before.Replicas[3].Peer].Kill()
	c.refusedWith("member rotate-keys", "--despite 3")
	c.types("member rotate-keys --despite 3", "not connected: gateway", "Replica 3 keeps its key", "An old key of replica 0 is not erased: delete")

	machine := c.carry()
	_, key, _ := strings.Cut(c.Run("member", "make-key", "--config", c.config(), "--output", filepath.Join(machine, "replica-3", "key")), "--public")
	c.startMember("3", before.Replicas[3].Peer, machine)
	c.types("member replace 3 --host " + c.Host() + " --public " + key)
	for id, r := range c.expect(2, 4).Replicas {
		if r.Key == before.Replicas[id].Key || strings.Contains(key, r.Key.String()) {
			t.Errorf("replica %d has made no key of its own", id)
		}
	}
}

// No replica's cluster.toml has the key that signs the change, nor the key that vouched for it.
func TestANewOperatorChangesTheReplicas(t *testing.T) {
	tier.Long(t)
	takeTurn(t)
	c := startChanging(t)
	stale := c.elsewhere()
	c.types("key replace operator")
	c.types("operator add second")
	c.types("member rotate-keys --key " + filepath.Join(c.dir, "operator-103", "key"))
	stale.expect(1, 4)
}

// An operator tries a newcomer by hand, and then installs it, with another data directory. The key
// of its first offer is lost then.
func TestAChangeOfReplicasSurvivesSecondThoughts(t *testing.T) {
	tier.Check(t)
	takeTurn(t)
	c := startChanging(t)
	stale, peer := c.elsewhere(), c.expect(0, 4).Replicas[3].Peer
	c.members[peer].Kill()
	home, replace := clusterdir.Replica(c.dir, 3), "member replace 3 --host "+c.Host()
	c.types(replace + " --prepare")
	c.types("member cancel", "Keep the directory of the old one")
	if key, err := clusterdir.ReadKey(filepath.Join(home, "key"), ""); err != nil || key.Principal.ID != 3 {
		t.Fatalf("the member's key is not back: %v, %v", key.Principal, err)
	}

	c.types(replace + " --prepare")
	c.startMember("3", peer, c.carry(home))
	harness.Await(t, "the newcomer's offer", func() bool {
		change := c.expect(0, 4).Change
		return change != nil && len(change.Newcomers) == 1 && change.Newcomers[0].Offered
	}, c.members[peer].Output.String)
	c.members[peer].Kill()
	c.startMember("3", peer, c.carry(home))
	c.types(replace, "lacks the key that it has announced", "Done: epoch 1")

	c.Run("init", "--replace", "2", "--dir", stale.dir) // which needs no quorum, so it must not refer to bfsd member
	if file, err := config.Load(stale.config()); err != nil || file.Epoch.Number != 1 {
		t.Errorf("init --replace has written a key for an ended epoch (%v)", err)
	}
}
