package browser

import (
	"fmt"
	"log/slog"
	"net/http"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/chromedp/chromedp"

	"bfsd/fsstate/fsop"
	"bfsd/internal/client/connect"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
	"bfsd/replica/auth"
	"bfsd/replica/config"
)

// A faulty gateway can give a machine any name, which all correct replicas then report.
func TestThePageShowsAHostileMachineAsText(t *testing.T) {
	tier.Long(t)
	const markup = `</td><img src=x onerror="document.title=1">`
	b, s, dir := openBrowser(t), harness.Local(t), t.TempDir()
	file, status := filepath.Join(dir, "cluster.toml"), s.Addr(harness.FreePort(t))
	s.Start("up", "--dir", dir, "--nfs", s.Addr(harness.FreePort(t)), "--status", status)
	s.Run("gateway", "add", "rogue", "--config", file)
	cluster, err := config.Load(file)
	kit.Must(t, err)
	rogue, err := connect.Dial(connect.Options{
		Config: file, Key: harness.KeyPath(dir, cluster.Clients[len(cluster.Clients)-1].ID), Log: slog.New(slog.DiscardHandler),
		ReadKey: func(path string) (auth.Identity, error) { return auth.ReadKeyFile(path, nil) },
	})
	kit.Must(t, err)
	defer rogue.Close()
	_, err = chromedp.Run(b.ctx, chromedp.Navigate("http://"+status+"/"))
	kit.Must(t, err)

	op := fsop.EncodeOp(&fsop.Op{Machine: markup + "\u202e\xff", Args: &fsop.Unlock{}})
	shown := fmt.Sprintf(`document.querySelector("#busiest").innerText.startsWith(%q)`, "rogue\t"+markup+"??\t0.0\t")
	harness.Await(t, "the machine in the first row", func() bool {
		_, err := rogue.Client.Invoke(t.Context(), op, false)
		kit.Must(t, err)
		return evaluate[bool](b, shown)
	}, func() string { return evaluate[string](b, "document.body.innerText") })
	if evaluate[bool](b, `document.querySelector("img") !== null`) {
		t.Error("the name has become markup")
	}
	metrics, err := http.Get("http://" + cluster.Replicas[0].Status + "/metrics")
	kit.Must(t, err)
	defer metrics.Body.Close()
	if metrics.StatusCode != http.StatusOK {
		t.Error("the name breaks the metrics:", metrics.Status)
	}

	harness.SignalReplica(t, dir, 2, syscall.SIGKILL)
	harness.SignalReplica(t, dir, 3, syscall.SIGKILL)
	b.await("no table from two replicas", `document.querySelector("#busiest").innerText.startsWith("unknown")`)
}
