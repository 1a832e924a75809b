package e2e

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"bfsd/internal/client/nfsclient"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/releases"
	"bfsd/internal/test/tier"
	"bfsd/nfs/nfs3"
	"bfsd/nfs/nlm"
	"bfsd/nfs/rpc"
	"bfsd/nfs/xdr"
	"bfsd/replica/config"
)

// killedSample is a cluster that was killed during writes (testdata/released/README.md).
type killedSample struct {
	release, gateway string // the releases of the replicas and of the gateway
}

// killedSamples has one for each feature level, and one with the operations of an old gateway.
func killedSamples() []killedSample {
	all := []killedSample{{"0.11", "0.9"}}
	for _, number := range releases.Numbers() {
		if number != "0.6" { // it has the level of 0.5
			all = append(all, killedSample{number, number})
		}
	}
	return all
}

func (k killedSample) name() string {
	if k.gateway != k.release {
		return k.release + "-gateway-" + k.gateway
	}
	return k.release
}

func (k killedSample) archive() string {
	return filepath.Join("testdata", "released", "killed", k.name()+".tar.zst")
}

// The calls of calls.txt that nothing later undoes.
const (
	callCreate = "create"
	callStore  = "store" // a new file with the bytes of storedIn
)

func storedIn(path string) []byte { return bytes.Repeat([]byte(path), 700) }

// onPrivateLoopback returns a cluster that has 127.0.0.1 and all its ports to itself.
func onPrivateLoopback(t *testing.T) *cluster {
	c := newCluster(harness.NewSite(t))
	c.nfs = "127.0.0.1:12049"
	return c
}

func (c *cluster) callLockManager(proc nlm.Proc, args, res nlm.Message) {
	c.T.Helper()
	conn, err := c.Dial(c.T.Context(), c.nfs)
	c.must(err)
	manager := rpc.NewClient(conn)
	defer manager.Close()
	call := rpc.Call{Prog: nlm.Program, Vers: nlm.Version, Proc: uint32(proc), Cred: rpc.Credential{Flavor: rpc.AuthSys}}
	reply, err := manager.Call(kit.Within(c.T, harness.Patience), call, args.Encode)
	c.must(err)
	decoder := xdr.NewDecoder(reply)
	res.Decode(decoder)
	c.must(decoder.Finish())
}

// listDisputed describes the files and locks of the calls whose results depend on the feature level.
func (c *cluster) listDisputed(t *testing.T, client *nfsclient.Client, root nfs3.FH) (lines []string) {
	t.Helper()
	for _, name := range []string{"early", "late"} {
		dir, err := client.Lookup(t.Context(), root, name)
		kit.Must(t, err)
		lines = append(lines, list(t, client, dir.Object, dir.Attr, name)...)
		file, err := client.Lookup(t.Context(), dir.Object, "locked")
		kit.Must(t, err)
		for offset := range uint64(3) {
			lock := nlm.Lock{Caller: "visitor", FH: file.Object, SVID: 9, Offset: offset, Length: 1}
			var res nlm.TestRes
			c.callLockManager(nlm.ProcTest, &nlm.TestArgs{Exclusive: true, Lock: lock}, &res)
			lines = append(lines, fmt.Sprintf("byte %d of %s/locked: status %d, holder %d", offset, name, res.Status, res.Holder.SVID))
		}
	}
	slices.Sort(lines)
	return lines
}

// Logs hold requests, not their effects. So they must be replayed at their own level.
// UPDATE_GOLDEN=1 records the samples that are missing.
func TestAKilledClusterOfAReleaseOpensWhole(t *testing.T) {
	tier.Check(t)
	takeTurn(t)
	checked := []string{"0.1", "0.8", "0.10", "0.11-gateway-0.9"} // together they have each call whose result has changed
	for _, k := range killedSamples() {
		t.Run(k.name(), func(t *testing.T) {
			if !slices.Contains(checked, k.name()) {
				tier.Long(t)
			}
			_, err := os.Stat(k.archive())
			if errors.Is(err, fs.ErrNotExist) && os.Getenv("UPDATE_GOLDEN") != "" {
				t.Run("record", k.record)
			}
			t.Run("without the primary", k.opensWithoutThePrimary)
			t.Run("all replicas", k.opensWithAllReplicas)
		})
	}
}

// start runs some replicas of a copy of the sample, with today's program.
func (k killedSample) start(t *testing.T, replicas ...int) (release, *cluster) {
	c := onPrivateLoopback(t)
	c.dir = filepath.Join(unpack(t, k.archive()), "data")
	for _, id := range replicas {
		c.startReplica(id)
	}
	return release{dir: c.dir}, c
}

// The quorum needs the laggard. The primary joins later, with proposals that nobody else may have.
func (k killedSample) opensWithoutThePrimary(t *testing.T) {
	r, c := k.start(t, 1, 2, laggard)
	r.compareCalls(t, c)
	c.AwaitEqualRoots(c.dir, 0)

	c.startReplica(0)
	c.AwaitEqualRoots(c.dir)
}

func (k killedSample) opensWithAllReplicas(t *testing.T) {
	tier.Long(t)
	r, c := k.start(t, 0, 1, 2, laggard)
	r.compareCalls(t, c)
	c.AwaitEqualRoots(c.dir)
}

// compareCalls makes a change through a new gateway. It then looks for all that the release has
// confirmed, and for all that it has refused.
func (r release) compareCalls(t *testing.T, u *cluster) {
	t.Helper()
	u.startGateway(config.FirstGateway)
	defer u.gateway.Stop()
	root, c := u.MountLibrary(u.nfs)
	defer c.Close()
	_, err := c.WriteFile(t.Context(), root, "today", storedIn("today"), 0o644)
	kit.Must(t, err)

	if diff := cmp.Diff(strings.Split(r.file(t, "listing.txt"), "\n"), u.listDisputed(t, c, root)); diff != "" {
		t.Errorf("the files (-then +now):\n%s", diff)
	}
	for line := range strings.Lines(r.file(t, "calls.txt")) {
		fields := strings.Fields(line)
		call, path, answer := fields[0], fields[1], fields[2]
		if call != callCreate && call != callStore {
			continue
		}
		want := nfs3.ErrNoEnt
		if answer == nfs3.OK.String() {
			want = nfs3.OK
		}
		found, err := c.Walk(t.Context(), root, path)
		status, answered := nfsclient.Status(err)
		if !answered || status != want {
			t.Errorf("looking up %s: %v, want %v, because its creation got %s", path, err, want, answer)
		} else if call == callStore {
			data, err := c.ReadFile(t.Context(), found.Object)
			if err != nil || !bytes.Equal(data, storedIn(path)) {
				t.Errorf("%s has %d bytes that are not the confirmed ones: %v", path, len(data), err)
			}
		}
	}
}
