package browser

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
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

// open loads a page, and collects the browser's complaints from then on.
func (b *browser) open(url string) {
	b.t.Helper()
	logged := chromedp.Func(func(ctx context.Context, tab *chromedp.Target) error {
		_, err := cdp.Call(ctx, tab, log.Enable, cdp.Empty{})
		return err
	})
	b.run(logged)
	b.run(chromedp.Navigate(url))
}

// run has no timeout, because the browser lives as long as the first action's context.
func (b *browser) run(action chromedp.Action[chromedp.Void]) {
	b.t.Helper()
	_, err := chromedp.Run(b.ctx, action)
	kit.Must(b.t, err)
}

// Widths of the window, in CSS pixels.
const (
	desktop = 1280
	phone   = 390
)

// resize sets the width of the window.
func (b *browser) resize(width int64) {
	b.t.Helper()
	b.run(chromedp.EmulateViewport(width, 1700))
}

// checkNoComplaints fails the test if a script has thrown, or the browser has logged anything.
func (b *browser) checkNoComplaints() {
	b.t.Helper()
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.complaints) > 0 {
		b.t.Errorf("the browser complains: %s", strings.Join(b.complaints, "\n"))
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
