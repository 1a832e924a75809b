package browser

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"

	"bfsd/internal/client/nfsclient"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/prereq"
	"bfsd/internal/test/tier"
	"bfsd/nfs/nfs3"
)

// browser is a headless Chromium with a page, and collects its errors.
type browser struct {
	t   *testing.T
	ctx context.Context

	mu         sync.Mutex
	complaints []string
}

func openBrowser(t *testing.T) *browser {
	t.Helper()
	path := prereq.Program(t, "chromium")
	options := append(slices.Clone(chromedp.DefaultExecAllocatorOptions[:]),
		chromedp.ExecPath(path), chromedp.WindowSize(1280, 1700), chromedp.UserDataDir(t.TempDir()),
		chromedp.Flag("disable-dev-shm-usage", true), chromedp.WSURLReadTimeout(harness.Patience))
	if os.Getuid() == 0 {
		options = append(options, chromedp.NoSandbox)
	}
	ctx, cancel := chromedp.NewExecAllocator(context.WithoutCancel(t.Context()), options...)
	t.Cleanup(cancel)
	b := &browser{t: t}
	ctx, closeTab := chromedp.NewContext(ctx, chromedp.WithListener(func(event any) {
		switch e := event.(type) {
		case *runtime.EventExceptionThrown:
			b.complain(e.ExceptionDetails.Text)
		case *log.EventEntryAdded:
			b.complain(fmt.Sprint(e.Entry.Level, ": ", e.Entry.Text, " ", e.Entry.URL))
		}
	}))
	b.ctx = ctx
	t.Cleanup(func() {
		if err := chromedp.Cancel(ctx); err != nil && !errors.Is(err, context.Canceled) { // waits until the browser has ended
			t.Log("closing the browser:", err)
		}
		closeTab()
	})
	return b
}

func (b *browser) complain(text string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.complaints = append(b.complaints, text)
}

func evaluate[T any](b *browser, expr string) T {
	b.t.Helper()
	ctx, cancel := context.WithTimeout(b.ctx, harness.Patience)
	defer cancel()
	result, err := chromedp.Run(ctx, chromedp.Evaluate[T](expr))
	harness.InTime(b.t, err)
	if err != nil {
		b.t.Fatalf("evaluating %s: %v", expr, err)
	}
	return result
}

// await waits until a JavaScript expression is true on the page.
func (b *browser) await(what, expr string) {
	b.t.Helper()
	harness.Await(b.t, what, func() bool { return evaluate[bool](b, expr) }, func() string {
		return evaluate[string](b, "document.body.innerText")
	})
}

// The status page is right in normal operation and while the primary is down: it shows the failed replica, the new
// primary and view, the events, and a request's messages among the remaining replicas. It works under its own
// Content-Security-Policy without errors.
func TestTheStatusPageIsRightDuringACrashOfThePrimary(t *testing.T) {
	tier.Long(t)
	b := openBrowser(t)
	s := harness.Local(t)
	dir := t.TempDir()
	front, status := s.Addr(harness.FreePort(t)), s.Addr(harness.FreePort(t))
	// Where syncs are slow, the page hardly ever draws a request with all its messages.
	s.Start("up", "--dir", dir, "--nfs", front, "--status", status, "--durability", "os")
	for _, name := range []string{"before-upgrade", "end-of-quarter"} {
		s.Run("snapshot", "create", name, "--config", filepath.Join(dir, "cluster.toml"))
	}
	work(t, front)
	logged := chromedp.Func(func(ctx context.Context, tab *chromedp.Target) error {
		_, err := cdp.Call(ctx, tab, log.Enable, cdp.Empty{})
		return err
	})
	for _, action := range []chromedp.Action[chromedp.Void]{logged, chromedp.Navigate("http://" + status + "/")} {
		if _, err := chromedp.Run(b.ctx, action); err != nil { // the browser lives as long as the first action's context
			t.Fatal(err)
		}
	}
	const healths = `[...document.querySelectorAll("#replicas tr")].map(r => r.children[2].innerText).join(" ")`
	b.await("four good replicas", healths+` === Array(4).fill("good").join(" ")`)
	b.await("the verdict", `document.querySelector("#verdict.good")?.innerText.startsWith("Good: all 4 replicas work, any 1 may fail.")`)
	// As in the paper's figure 1, with four replicas: 1 message to the primary, 3 to backups, 3 × 3 prepares, 4 × 3
	// commits, 4 replies. A client whose calls are slow, as on a busy machine, sends its request to the backups, too.
	const arrows = `["request", "pre-prepare", "prepare", "commit", "reply"].map(k => document.querySelectorAll("#flow line." + k + ":not(.lost)").length).join(" ")`
	b.await("a request's messages as in the paper's figure 1", `/^[1-4] 3 9 12 4$/.test(`+arrows+`)`)
	b.await("throughput and latency over time", `["throughput", "latency", "calls", "times"].every(id => document.querySelector("#" + id + " polyline")?.points.length > 3)`)

	b.await("how full the file system is", `/^\d.* of .* used \(0 %\), .* files and directories; .* in \d+ snapshots$/.test(document.querySelector("#room").innerText)`)

	b.await("the hosts", fmt.Sprintf(`[...document.querySelectorAll("#replicas .host")].filter(c => c.innerText.startsWith(%q)).length === 4`, s.Host()))
	b.await("the gateway", fmt.Sprintf(`/^gateway\tconnected\t.+\t%s\tits own machine\t0 1 2 3/.test(document.querySelector("#gateways").innerText)`, front))
	b.await("the gateway's cache", `/\t[1-9]\d* %\t\d+$/.test(document.querySelector("#gateways tr").innerText)`)
	b.await("the busiest machine", `/^gateway\t[\d.]+\t[1-9]/.test(document.querySelector("#busiest").innerText)`)
	b.await("the snapshots", `/before-upgrade.*end-of-quarter/s.test(document.querySelector("#snapshots").innerText)`)

	// On a busy machine the group may have left view 0 already, and may change views again.
	before := s.Status(dir)
	dead := before.Primary
	var left []string
	for i := range uint32(4) {
		if i != dead {
			left = append(left, fmt.Sprint(i))
		}
	}
	others := left[0] + ", " + left[1] + " and " + left[2]
	harness.SignalReplica(t, dir, dead, syscall.SIGKILL)
	b.await("the dead primary", fmt.Sprintf(`document.querySelector('#replicas tr[data-replica="%d"] .health')?.innerText === "down"`, dead))
	b.await("the verdict", fmt.Sprintf(`/^Working, with 3 of 4 replicas; 0 more may fail. Replica %d is down.$/.test(document.querySelector("#verdict.degraded")?.innerText)`, dead))
	b.await("doctor's advice, before all else", fmt.Sprintf(`/replica %d: nobody listens at .*Start it: .*bfsd replica .* --id %[1]d/s.test(document.querySelector("main > :first-child li.wrong")?.innerText)`, dead))
	var after harness.Status
	harness.Await(t, "another primary", func() bool { after = s.Status(dir); return after.Primary != dead && after.View > before.View }, func() string { return fmt.Sprintf("%+v", after) })
	b.await("its successor", fmt.Sprintf(`document.querySelector("#replicas tr.primary.up")?.dataset.replica !== "%d" && document.querySelectorAll("#replicas tr.primary").length === 1`, dead))
	timeline := `document.querySelector("#timeline").innerText`
	b.await("the timeline to tell of the new view", fmt.Sprintf(timeline+`.includes("view %d began, replica %d leads (reported by replicas %s)")`, after.View, after.Primary, others))
	b.await("the timeline to tell why", fmt.Sprintf(`/new primary \(view %d\): (the primary could not be reached|a request waited|a proposal was not agreed)/.test(`+timeline+`)`, after.View))
	b.await("the timeline to tell of the lost links", fmt.Sprintf(timeline+`.includes("replicas %s lost the connection to replica %d")`, others, dead))
	b.await("a request's way without the dead replica", `/^[1-3] 2 4 6 3$/.test(`+arrows+`)`)
	b.await("the dead replica's lane", `document.querySelectorAll("#flow .lane.down").length === 1`)
	b.await("plain words", `!/dial tcp|_primary|f\+1/.test(document.body.innerText)`)
	if path := *screenshotFile; path != "" {
		b.screenshot(path, dir)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.complaints) > 0 {
		t.Errorf("the browser complains: %s", strings.Join(b.complaints, "\n"))
	}
}

// work has a user change files until the test ends. A crash of the primary may only delay the calls.
func work(t *testing.T, front string) {
	t.Helper()
	c, err := nfsclient.Dial(t.Context(), front)
	kit.Must(t, err)
	root, err := c.Mount(t.Context(), "/")
	kit.Must(t, err)
	ctx, cancel := context.WithCancel(context.WithoutCancel(t.Context()))
	ended := make(chan error, 1)
	go func() {
		pause := time.NewTicker(50 * time.Millisecond) // a user who thinks
		defer pause.Stop()
		for i := 0; ; i++ {
			if _, err := c.Mkdir(ctx, root, fmt.Sprint("d", i), nfs3.Sattr{}); err != nil {
				ended <- err
				return
			}
			if _, err := c.Lookup(ctx, root, fmt.Sprint("d", i)); err != nil {
				ended <- err
				return
			}
			select {
			case <-pause.C:
			case <-ctx.Done():
				ended <- nil
				return
			}
		}
	}()
	t.Cleanup(func() {
		cancel()
		if err := <-ended; err != nil && ctx.Err() == nil {
			t.Error("the user got an error:", err)
		}
		c.Close()
	})
}
