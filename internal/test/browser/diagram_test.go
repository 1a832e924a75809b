package browser

import (
	"encoding/json"
	"fmt"
	"math"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"bfsd/internal/client/nfsclient"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
	"bfsd/nfs/nfs3"
	"bfsd/replica/config"
	"bfsd/replica/observe"
)

// diagramSite is a cluster of bfsd up, with a user of its files and a browser.
type diagramSite struct {
	*browser

	site    *harness.Site
	up      *harness.Server
	dir     string
	front   string // the gateway's NFS address
	status  string // and its status address
	cluster *config.Cluster
	files   *nfsclient.Client
	root    nfs3.FH
}

func newDiagramSite(t *testing.T) *diagramSite {
	t.Helper()
	s := harness.Local(t)
	d := &diagramSite{browser: openBrowser(t), site: s, dir: t.TempDir()}
	d.front = s.Addr(harness.FreePort(t))
	d.status = s.Addr(harness.FreePort(t))
	d.up = s.Start("up", "--dir", d.dir, "--nfs", d.front, "--status", d.status)
	d.root, d.files = s.MountLibrary(d.front)
	var err error
	d.cluster, err = config.Load(filepath.Join(d.dir, "cluster.toml"))
	kit.Must(t, err)
	return d
}

func (d *diagramSite) mkdir(name string) {
	d.t.Helper()
	_, err := d.files.Mkdir(d.t.Context(), d.root, name, nfs3.Sattr{})
	kit.Must(d.t, err)
}

func (d *diagramSite) create(name string) {
	d.t.Helper()
	_, err := d.files.Create(d.t.Context(), d.root, name, nfs3.Guarded, nfs3.Sattr{})
	kit.Must(d.t, err)
}

func (d *diagramSite) click(selector string) {
	d.t.Helper()
	evaluate[bool](d.browser, fmt.Sprintf(`document.querySelector(%q).click(), true`, selector))
}

// text returns the text of an element, or "" if there is none.
func (d *diagramSite) text(selector string) string {
	d.t.Helper()
	return evaluate[string](d.browser, fmt.Sprintf(`document.querySelector(%q)?.textContent ?? ""`, selector))
}

func (d *diagramSite) awaitText(selector, pattern string) {
	d.t.Helper()
	d.await(selector+" to match "+pattern, fmt.Sprintf(`new RegExp(%q).test(document.querySelector(%q)?.textContent)`, pattern, selector))
}

// awaitArrows waits until the numbers of arrows that arrive, for some kinds, match a pattern.
func (d *diagramSite) awaitArrows(kinds, pattern string) {
	d.t.Helper()
	const counts = `%q.split(" ").map(k => document.querySelectorAll("#flow ." + k + " .message:not(.lost)").length).join(" ")`
	var got string
	harness.Await(d.t, "the arrows "+kinds+": "+pattern, func() bool {
		got = evaluate[string](d.browser, fmt.Sprintf(counts, kinds))
		return regexp.MustCompile("^" + pattern + "$").MatchString(got)
	}, func() string { return got + " in " + d.text("#caption") + " " + d.text("#details") })
}

// awaitRefreshes waits until the page has received its data so many more times.
func (d *diagramSite) awaitRefreshes(n int) {
	d.t.Helper()
	const count = `performance.getEntriesByName(new URL("api/diagram", location)).length`
	d.await("the page to refresh", fmt.Sprintf("%s >= %d", count, evaluate[int](d.browser, count)+n))
}

// checkLayout fails the test if, at either width, labels touch, or anything leaves the picture.
func (d *diagramSite) checkLayout() {
	d.t.Helper()
	const faults = `(() => {
		const box = e => e.getBoundingClientRect(), frame = box(flow), faults = [];
		const labels = [...flow.querySelectorAll("text")];
		const touch = (a, b) => a.left < b.right + 2 && b.left < a.right + 2 && a.top < b.bottom && b.top < a.bottom;
		labels.forEach((a, i) => {
			for (const b of [...labels.slice(i + 1), ...flow.querySelectorAll(".message, .phase, .lane")]) {
				if (touch(box(a), box(b))) faults.push(a.textContent + " touches " + b.outerHTML);
			}
		});
		for (const e of flow.querySelectorAll("text, line, circle, rect")) {
			const b = box(e);
			if (b.left < frame.left || b.right > frame.right || b.top < frame.top || b.bottom > frame.bottom) faults.push(e.outerHTML + " is outside");
		}
		if (document.documentElement.scrollWidth > innerWidth) faults.push("the page scrolls sideways");
		return faults.join("\n");
	})()`
	for _, width := range []int64{phone, desktop} {
		d.resize(width)
		d.await("the picture to fill the window", fmt.Sprintf(`innerWidth === %d && Math.abs(flow.querySelector(".lane").getBoundingClientRect().right - flow.getBoundingClientRect().right) < 10`, width))
		if found := evaluate[string](d.browser, faults); found != "" {
			d.t.Errorf("at %d pixels: %s", width, found)
		}
	}
}

const (
	requestKinds = "request pre-prepare prepare commit reply"
	// With durability disk the primary sends PREPAREs, too. A client sends samples and slow
	// requests to all.
	fourReplicas  = "[1-4] 3 12 12 4"
	threeReplicas = "[1-3] [02] [46] 6 3" // a NEW-VIEW may carry the batch over
)

// The diagram shows a request that was made before anybody looked, and then follows the cluster
// through a pause, the loss of the primary, and the end of its own server.
func TestTheDiagramFollowsARequestAndAViewChange(t *testing.T) {
	tier.Long(t)
	d := newDiagramSite(t)
	if address := "http://" + d.status + "/diagram\n"; !strings.Contains(d.up.Output.String(), address) {
		t.Errorf("bfsd up does not print %s", address)
	}
	before := time.Now()
	d.mkdir("secret")
	after := time.Now()

	d.open("http://" + d.status + "/#token=abc")
	link := evaluate[string](d.browser, `document.querySelector("header #diagram-link").href`)
	if want := "http://" + d.status + "/diagram#token=abc"; link != want {
		t.Fatalf("the status page links to %s, want %s", link, want)
	}
	d.open(link)
	d.awaitText("#caption", "^mkdir, at ")
	d.awaitArrows(requestKinds, fourReplicas)
	at := evaluate[int64](d.browser, "diagram.request.at_ms")
	if at < before.UnixMilli() || at > after.UnixMilli() {
		t.Errorf("a request between %v and %v is dated %v", before, after, time.UnixMilli(at))
	}
	d.await("its time", fmt.Sprintf(`caption.textContent.endsWith(new Date(%d).toLocaleTimeString())`, at))
	d.await("the token in the link back", `document.querySelector("#status-link").hash === "#token=abc"`)
	d.await("no file's name", `!(document.body.textContent + JSON.stringify(diagram)).includes("secret")`)
	d.checkLegend()
	d.checkLayout()
	if path := *diagramFile; path != "" {
		d.saveUsualRequest(path)
	}

	d.click("#pause")
	d.create("while-paused")
	d.await("the server to have the next request", `(fetch("api/diagram").then(r => r.json()).then(d => { window.served = d.request.operation; }), window.served === "create")`)
	d.await("the pause to outlast a refresh", `(window.since ??= performance.now()) < performance.now() - 1500`)
	if caption, notice := d.text("#caption"), d.text("#notice"); !strings.HasPrefix(caption, "mkdir") || !strings.HasPrefix(notice, "Paused") {
		t.Errorf("while paused, the page says %q and %q", caption, notice)
	}
	d.click("#pause")
	d.awaitText("#caption", "^create, at ")

	d.checkLossOfPrimary()
	d.checkNoComplaints()

	d.up.Stop()
	d.awaitText("#notice", "^The process that serves this page does not answer")
	d.await("a faded picture and a new title", `getComputedStyle(flow).opacity < 1 && document.title === "bfsd: no answer"`)
}

// saveUsualRequest saves a picture of the usual case: the request goes to the primary alone, and
// the replies that the client needs leave before their senders' COMMITs.
func (d *diagramSite) saveUsualRequest(path string) {
	d.t.Helper()
	const isUsual = `(() => {
		const of = what => diagram.request.messages.filter(m => m.what === what);
		const early = of("reply").filter(r => of("commit").some(c => c.from === r.from && c.sent > r.sent));
		return of("request").length === 1 && early.length === 4 && of("commit").every(c => c.sent > early[2].sent);
	})()`
	d.resize(900)
	tries := 0
	harness.Await(d.t, "a usual request", func() bool {
		tries++
		d.mkdir(fmt.Sprint("usual", tries))
		d.awaitRefreshes(2)
		return evaluate[bool](d.browser, isUsual)
	}, func() string { return fmt.Sprint(tries, " unusual ones") })
	d.savePicture(path, ".legend")
}

// checkLegend fails the test unless the visible legend has the colour of each arrow.
func (d *diagramSite) checkLegend() {
	d.t.Helper()
	d.await("a legend for each arrow", `[...flow.querySelectorAll(".message")].every(arrow => {
		const key = document.querySelector(":not([hidden]) > .legend ." + arrow.parentNode.classList[0]);
		return getComputedStyle(key).borderTopColor === getComputedStyle(arrow).stroke;
	})`)
}

// checkLossOfPrimary stops the primary, and makes one request.
func (d *diagramSite) checkLossOfPrimary() {
	d.t.Helper()
	old := d.site.Status(d.dir) // on a busy machine the group may have left view 0 already
	role := fmt.Sprintf(`[data-lane="%d"] .role`, old.Primary)
	d.awaitText(role, "^primary")
	harness.SignalReplica(d.t, d.dir, old.Primary, syscall.SIGSTOP)
	defer harness.SignalReplica(d.t, d.dir, old.Primary, syscall.SIGKILL)
	d.awaitText(role, "^down now$")

	d.mkdir("in-the-next-view")
	d.awaitText("#caption", "^mkdir, at ")
	d.awaitArrows(requestKinds, threeReplicas)
	shown := d.text("#details")
	if strings.Contains(shown, fmt.Sprintf("of view %d,", old.View)) {
		d.t.Errorf("the request is shown in the old view: %s", shown)
	}
	d.awaitRefreshes(2)
	if now := d.text("#details"); now != shown || d.text(role) != "down now" {
		d.t.Errorf("the picture went from %q to %q, and the old primary is %q", shown, now, d.text(role))
	}
	d.checkLayout()

	d.click(`[value="view_change"]`)
	d.awaitText("#caption", "^Change to view [1-9]")
	d.awaitArrows("view-change new-view", "6 2")
	d.await("one primary", `[...flow.querySelectorAll(".role")].filter(r => r.textContent.startsWith("primary")).length === 1`)
	d.checkLegend()
	d.checkLayout()
}

// A busy cluster gives complete pictures. So does one in which a replica serves no flows, like
// those of the previous release, or lies about them.
func TestTheDiagramWithstandsLoadAndALiar(t *testing.T) {
	tier.Long(t)
	d := newDiagramSite(t)
	d.open("http://" + d.cluster.Replicas[0].Status + "/diagram")
	d.awaitText("#caption", "^No request yet$")
	d.checkLayout()

	calls, stop := d.site.Load(d.front, 0)
	harness.Await(t, "load", func() bool { return calls.Load() > 300 }, func() string { return fmt.Sprint(calls.Load()) })
	for range 2 {
		d.awaitRefreshes(1)
		d.awaitArrows(requestKinds, fourReplicas)
	}
	stop()

	liar := (d.site.Status(d.dir).Primary + 3) % 4
	if liar == 0 { // it serves the page
		liar = 3
	}
	answer := d.replaceStatusAddress(liar)
	d.awaitText(fmt.Sprintf(`[data-lane="%d"] .role`, liar), "^no report$")
	d.mkdir("beside-an-old-release")
	d.awaitText("#caption", "^mkdir, at ")
	d.awaitArrows(requestKinds, threeReplicas)

	answer.Store(d.lies(liar))
	d.await("the liar to answer", `diagram.replicas.every(state => state === "up")`)
	d.create("beside-a-liar")
	d.awaitText("#caption", "^create, at ")
	d.await("nothing of the lies", `diagram.view < 100 && !(diagram.view_change?.view > 100) && !document.querySelector("img") && flow.querySelectorAll(".message").length < 40`)
	d.checkLayout()
	d.checkNoComplaints()
}

// replaceStatusAddress kills a replica, and serves the flows in answer at its status address. While
// that is nil, the address knows no flows.
func (d *diagramSite) replaceStatusAddress(id uint32) (answer *atomic.Pointer[observe.Flows]) {
	d.t.Helper()
	harness.SignalReplica(d.t, d.dir, id, syscall.SIGKILL)
	answer = new(atomic.Pointer[observe.Flows])
	server := &httptest.Server{Config: &http.Server{ReadHeaderTimeout: harness.Patience}}
	server.Config.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		flows := answer.Load()
		if flows == nil {
			http.NotFound(w, r)
			return
		}
		_ = json.NewEncoder(w).Encode(flows) // an error means that the client has gone
	})
	var err error
	harness.Await(d.t, "the replica's port", func() bool {
		server.Listener, err = net.Listen("tcp", d.cluster.Replicas[id].Status)
		return err == nil
	}, func() string { return err.Error() })
	server.Start()
	d.t.Cleanup(server.Close)
	return answer
}

// lies claims a far future, and copies the newest real batch with many steps at absurd times.
func (d *diagramSite) lies(id uint32) *observe.Flows {
	d.t.Helper()
	var shown observe.FlowID
	kit.Must(d.t, json.Unmarshal([]byte(evaluate[string](d.browser, "JSON.stringify(diagram.request)")), &shown))
	next := observe.Flow{FlowID: shown, AtUs: 1}
	next.Seq++
	next.Operation = "create"
	for i := range 1000 {
		next.Steps = append(next.Steps, observe.FlowStep{What: observe.FlowCommit, From: i - 2, AtUs: int64(i) << (i % 60)})
	}
	future := observe.Flow{FlowID: observe.FlowID{View: 1 << 60, Seq: 1 << 60, Operation: "<img src=x>"}, AtUs: 1}
	return &observe.Flows{
		Cluster: d.cluster.ID.String(), Replica: int(id), View: math.MaxUint64, Executed: math.MaxUint64, NowUs: math.MaxInt64,
		Batches: []observe.Flow{future, next}, ViewChanges: []observe.Flow{{FlowID: observe.FlowID{View: 1 << 60}, AtUs: 1}},
	}
}
