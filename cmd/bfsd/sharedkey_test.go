package main

import (
	"context"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"bfsd/internal/base/exit"
	"bfsd/internal/client/nfsclient"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/tier"
	"bfsd/nfs/nfs3"
	"bfsd/replica/config"
)

// A machine with a gateway is cloned, key included. The first gateway works on. The clone ends with the reason, which
// the first gateway's and the replicas' logs and doctor show too. It can start once the first is gone.
func TestAClonedGatewayIsToldSo(t *testing.T) {
	tier.Long(t)
	s := harness.Local(t)
	dir := filepath.Join(t.TempDir(), "cluster")
	s.Init(dir)
	file := filepath.Join(dir, "cluster.toml")
	var replicas []*harness.Server
	for i := range 4 {
		replicas = append(replicas, s.Launch(s.Command(context.WithoutCancel(t.Context()), "replica", "--config", file, "--id", strconv.Itoa(i))))
	}
	gateway := func() (*harness.Server, string) {
		addr := "127.0.0.1:" + strconv.Itoa(harness.FreePort(t))
		return s.Launch(s.Command(context.WithoutCancel(t.Context()), "gateway", "--config", file, "--key", harness.KeyPath(dir, config.FirstGateway), "--nfs", addr)), addr
	}
	use := func(addr, name string) {
		t.Helper()
		c, err := nfsclient.Dial(t.Context(), addr)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		root, err := c.Mount(t.Context(), "/")
		if err == nil {
			_, err = c.As(0, 0).Mkdir(t.Context(), root, name, nfs3.Sattr{})
		}
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
	}
	first, at := gateway()
	first.AwaitReady()
	use(at, "before")
	clone, _ := gateway()
	harness.Receive(t, "the end of the process", clone.Ended)
	if clone.Err == nil || !strings.Contains(clone.Output.String(), "another process uses the key") {
		t.Errorf("the clone ended with %v and said:\n%s", clone.Err, clone.Output)
	}
	clone.Err = nil // it should fail
	use(at, "after")
	code, out, _ := cliRun(t, "doctor", "--config", file, "--timeout", "1m")
	if code != exit.Unwell || !strings.Contains(out, "two processes use the key of client 100 (gateway)") {
		t.Errorf("doctor exits with %d and says:\n%s", code, out)
	}
	told := 0
	for _, r := range replicas {
		if strings.Contains(r.Output.String(), "two processes use the key of one member") {
			told++
		}
	}
	if told < 2 { // f+1 refusals made the clone end
		t.Errorf("%d replicas' logs say it", told)
	}
	first.Stop()
	if !strings.Contains(first.Output.String(), "another process uses this member's key") {
		t.Errorf("the first gateway's log does not name the clone:\n%s", first.Output)
	}
	again, at := gateway()
	again.AwaitReady()
	use(at, "taken over")
}
