package browser

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"bfsd/internal/admin/doctor"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/loopback"
	"bfsd/internal/test/tier"
	"bfsd/nfs/nfs3"
	"bfsd/replica/config"
)

var picturesDir = flag.String("pictures", "", "save each state of the status page in this `directory`")

// scene is a cluster of separate processes, and a browser on the page of one of its replicas.
type scene struct {
	*browser
	site    *harness.Site
	dir     string
	file    string // cluster.toml
	cluster *config.Cluster
	front   string // the NFS address of the gateway office
	office  *harness.Server
}

// clockSkew is short, so that a proposal is soon too old.
const clockSkew = 2 * time.Second

func newScene(t *testing.T, replicas int) *scene {
	s := &scene{browser: openBrowser(t), site: harness.Local(t), dir: t.TempDir()}
	s.file = filepath.Join(s.dir, "cluster.toml")
	port, err := loopback.Ports(3 * replicas)
	kit.Must(t, err)
	hosts := strings.Join(slices.Repeat([]string{s.site.Host()}, replicas), ",")
	s.site.Run("init", "--dir", s.dir, "--hosts", hosts, "--port", fmt.Sprint(port), "--durability", "os", "--max-bytes", "16MiB")
	s.loadFile()
	s.cluster.Tunables.ClockSkewMS = int(clockSkew.Milliseconds())
	kit.Must(t, s.cluster.Save(s.file))
	for id := range uint32(replicas) {
		s.site.StartReplica(s.dir, id)
	}
	t.Cleanup(func() { s.signalAll(syscall.SIGCONT) })
	s.command("wait")
	return s
}

func (s *scene) loadFile() {
	var err error
	s.cluster, err = config.Load(s.file)
	kit.Must(s.t, err)
}

func (s *scene) command(args ...string) string {
	return s.site.Run(append(args, "--config", s.file)...)
}

func (s *scene) signal(sig syscall.Signal, ids ...uint32) {
	for _, id := range ids {
		harness.SignalReplica(s.t, s.dir, id, sig)
	}
}

func (s *scene) signalAll(sig syscall.Signal) {
	for id := range uint32(s.cluster.N()) {
		s.signal(sig, id)
	}
}

func (s *scene) page(id uint32) string { return "http://" + s.cluster.Replicas[id].Status + "/" }

// startOffice starts the newest gateway.
func (s *scene) startOffice(flags ...string) {
	s.front = s.site.Addr(harness.FreePort(s.t))
	key := harness.KeyPath(s.dir, s.cluster.Clients[len(s.cluster.Clients)-1].ID)
	s.office = s.site.Start(append([]string{"gateway", "--config", s.file, "--key", key, "--nfs", s.front}, flags...)...)
}

// awaitText waits until the text of an element matches a regular expression.
func (s *scene) awaitText(selector, pattern string) {
	s.t.Helper()
	s.await(selector+" to match "+pattern, fmt.Sprintf(`new RegExp(%q, "s").test(document.querySelector(%q)?.innerText)`, pattern, selector))
}

// awaitHeadline waits until the title has a state, the headline matches a regular expression, and
// bfsd status and bfsd doctor have the same one. The file system must be available.
func (s *scene) awaitHeadline(state, pattern string) {
	s.t.Helper()
	s.awaitText("#verdict."+state, pattern)
	s.await("the title", fmt.Sprintf(`document.title === "bfsd: %s"`, state))
	for _, name := range []string{"status", "doctor"} {
		var said doctor.Result // status has the same key
		harness.Await(s.t, "the headline of bfsd "+name, func() bool {
			out, _ := s.site.Command(s.t.Context(), name, "--json", "--config", s.file).Output() // doctor may find a fault
			kit.Must(s.t, json.Unmarshal(out, &said))
			return said.Health.String() == evaluate[string](s.browser, `document.querySelector("#verdict").innerText`)
		}, func() string { return said.Health.String() })
	}
}

// awaitRefresh waits until the page has drawn two more answers.
func (s *scene) awaitRefresh() {
	s.t.Helper()
	for range 2 {
		s.await("a refresh", fmt.Sprint("shown.at > ", evaluate[int64](s.browser, "shown.at")))
	}
}

// layoutFaults lists what widens the page, or covers its neighbour.
const layoutFaults = `(() => {
	const root = document.documentElement, faults = [];
	if (root.scrollWidth > root.clientWidth) faults.push("the page is " + root.scrollWidth + " pixels wide");
	for (const e of document.querySelectorAll("td, th, li, p, figcaption")) {
		if (e.scrollWidth > e.clientWidth + 1) faults.push("overflows: " + e.innerText);
	}
	return faults.join("\n");
})()`

// checkLayout checks the present state of the page on a phone and on a desktop.
func (s *scene) checkLayout(name string) {
	s.t.Helper()
	for _, width := range []int64{phone, desktop} {
		s.resize(width)
		if faults := evaluate[string](s.browser, layoutFaults); faults != "" {
			s.t.Errorf("%s, at %d pixels: %s", name, width, faults)
		}
		if *picturesDir != "" {
			picture, err := chromedp.Run(s.ctx, chromedp.CaptureScreenshot())
			kit.Must(s.t, err)
			kit.Must(s.t, os.WriteFile(filepath.Join(*picturesDir, fmt.Sprintf("%s-%d.png", name, width)), picture, 0o644))
		}
	}
}

// The cases share one cluster, and each but the last leaves it healthy for the next.
func TestThePageTellsTheTruthAboutFaults(t *testing.T) {
	tier.Long(t)
	s := newScene(t, 4)
	s.open(s.page(1))
	s.awaitHeadline("good", `^Good: 4 of 4 replicas work, 1 more may fail\.$`)
	s.awaitText("#room", ` of [\d,]+,\d{3} files`)
	s.checkLayout("good")
	s.addedGateway()
	s.manySnapshots()
	s.frozenPrimary()
	s.pausedQuorum()
	s.fullFileSystem()
	s.checkNoComplaints()
	s.lostServer()
	s.lostCluster()
}

func (s *scene) addedGateway() {
	s.command("gateway", "add", "office", "--squash", "none")
	s.loadFile()
	s.awaitText("#gateways", `office\tnot connected`)
	s.awaitHeadline("good", "^Good") // it has no mounts yet
	s.startOffice()
	s.awaitText("#gateways", `office\tconnected`)
	s.office.Stop()
	s.awaitText("#gateways", `office\tnot connected`)
	s.awaitHeadline("degraded", `Gateway office does not reach the replicas, so its mounts hang\.$`)
	s.awaitText("#findings", `gateway office: it is not connected any more`)
	s.command("wait")
	s.command("status")
	s.checkLayout("gateway")
	s.startOffice()
	s.awaitHeadline("good", "^Good")
}

func (s *scene) manySnapshots() {
	for i := range 10 {
		s.command("snapshot", "create", fmt.Sprint(strings.Repeat("long", 14), i))
	}
	s.awaitText("#snapshots tr", `^(long)+9\t`)
	s.checkLayout("snapshots")
}

// primary returns the present one, because a busy machine may cause view changes.
func (s *scene) primary() uint32 { return s.site.Status(s.dir).Primary }

func (s *scene) frozenPrimary() {
	frozen := s.primary()
	next := (frozen + 1) % 4
	s.open(s.page((frozen + 2) % 4))
	s.awaitText("#verdict", "^Good")
	evaluate[bool](s.browser, `globalThis.advice = "";
		new MutationObserver(() => advice += byId("findings").innerText).observe(byId("findings"), { childList: true, subtree: true }); true`)
	s.signal(syscall.SIGSTOP, frozen)
	s.awaitHeadline("degraded", fmt.Sprintf(`Replica %d takes over as the primary at the next write`, next))
	s.awaitText("#findings code", `^ps -o pid,stat,wchan -C bfsd$`)
	if advice := evaluate[string](s.browser, "advice"); strings.Contains(advice, "--timeout") || strings.Contains(advice, "Open that port") {
		s.t.Errorf("wrong advice for a frozen process:\n%s", advice)
	}
	s.checkLayout("frozen-primary")
	s.command("snapshot", "create", "a-write")
	s.awaitText("#replicas tr.primary", fmt.Sprintf(`^[^%d] \(primary\)`, frozen))
	s.await("no more word of a successor", `!byId("verdict").innerText.includes("takes over")`)
	s.signal(syscall.SIGCONT, frozen)
	s.awaitHeadline("good", "^Good")
}

// The primary's proposal waits for two frozen replicas until they find it too old.
func (s *scene) pausedQuorum() {
	primary := s.primary()
	paused := []uint32{(primary + 1) % 4, (primary + 2) % 4}
	s.open(s.page(primary))
	root, user := harness.MountLibrary(s.t, s.front)
	s.signal(syscall.SIGSTOP, paused...)
	made := make(chan error, 1)
	go func() {
		_, err := user.Mkdir(s.t.Context(), root, "waits", nfs3.Sattr{})
		made <- err
	}()
	s.awaitText("#verdict.stopped", `^Stopped: 2 of 4 replicas work, 3 are needed`)
	s.awaitText("#findings li", `^wrong\s*group: .* the file system is unavailable`)
	s.checkLayout("no-quorum")
	s.await("the proposal to age", fmt.Sprint("shown.at > ", time.Now().Add(2*clockSkew).UnixMilli()))
	reference := evaluate[string](s.browser, `document.querySelector("#findings a").href`)
	s.signal(syscall.SIGCONT, paused...)
	kit.Must(s.t, harness.Receive(s.t, "the call to end", made))
	s.awaitText("#timeline", fmt.Sprintf(`[%d%d] refused a proposal of replica %d`, paused[0], paused[1], primary))
	s.awaitHeadline("good", "^Good")
	if findings := evaluate[string](s.browser, `byId("findings").innerText`); strings.Contains(findings, "clock") {
		s.t.Errorf("a replica that kept running is suspected:\n%s", findings)
	}

	s.open(reference)
	s.awaitText(":target", `^The mount hangs$`)
	s.checkLayout("manual")
	s.open(s.page(primary))
}

// selectionAndScrolling needs a finding with a command.
func (s *scene) selectionAndScrolling() {
	s.awaitText("#timeline", "began")
	s.awaitText("#findings code", "^bfsd ")
	for _, width := range []int64{phone, desktop} {
		s.resize(width)
		for _, selector := range []string{"#replicas .host", "#findings code", "#timeline li:last-child"} {
			const state = `JSON.stringify([String(getSelection()), byId("timeline").scrollTop > 0])`
			before := evaluate[string](s.browser, fmt.Sprintf(`byId("timeline").style.maxHeight = "2rem"; // however few events there are
				byId("timeline").scrollTop = 20;
				getSelection().selectAllChildren(document.querySelector(%q)); %s`, selector, state))
			s.awaitRefresh()
			after := evaluate[string](s.browser, state)
			if after != before || strings.HasPrefix(after, `[""`) || !strings.HasSuffix(after, "true]") {
				s.t.Errorf("at %d pixels, the selection and scrolling were %s, and are %s", width, before, after)
			}
		}
	}
}

func (s *scene) fullFileSystem() {
	root, user := harness.MountLibrary(s.t, s.front)
	if _, err := user.WriteFile(s.t.Context(), root, "large", make([]byte, 20<<20), 0o644); err == nil {
		s.t.Fatal("20 MiB fit into 16")
	}
	s.awaitHeadline("degraded", `The file system is full, so writes fail\.$`)
	s.awaitText("#findings", "files: the file system is full")
	s.command("wait")
	s.command("status")
	s.checkLayout("full")
	s.selectionAndScrolling()
	s.command("resize", "--max-bytes", "64MiB")
	s.awaitHeadline("good", "^Good")
}

func (s *scene) lostServer() {
	s.open(s.page(0))
	s.awaitText("#verdict", "^Good")
	evaluate[bool](s.browser, `Object.defineProperty(document, "hidden", { value: true, configurable: true }); true`)
	s.signal(syscall.SIGSTOP, 0)
	s.await("the title of a hidden tab", `document.title === "bfsd: unknown"`)
	evaluate[bool](s.browser, `delete document.hidden; document.dispatchEvent(new Event("visibilitychange"))`)
	s.awaitText("#lost", `does not answer.*are \d+ s old.*bfsd doctor, or open the page of replica 1, replica 2, replica 3\.$`)
	s.await("grey values", `getComputedStyle(document.querySelector("main")).filter === "grayscale(1)"`)
	s.await("a link", fmt.Sprintf(`document.querySelector("#lost a").href === %q`, s.page(1)))
	s.checkLayout("lost")
	s.await("the notice to stay in sight", `document.body.style.height = "9999px"; scrollTo(0, 5000);
		scrollY > 0 && byId("lost").getBoundingClientRect().top === 0`)
	s.signal(syscall.SIGCONT, 0)
	s.await("the page to recover", `document.title === "bfsd: good" && byId("lost").hidden && !document.querySelector(".outdated")`)
}

// The page of a gateway outlives the replicas.
func (s *scene) lostCluster() {
	s.office.Stop()
	status := s.site.Addr(harness.FreePort(s.t))
	s.startOffice("--status", status)
	s.open("http://" + status + "/")
	s.signalAll(syscall.SIGSTOP)
	s.awaitText("#view", "^view unknown$")
	s.awaitText("#verdict.stopped", "^Stopped: 0 of 4")
	s.checkLayout("all-frozen")
	s.office.Kill()
	s.await("the title", `document.title === "bfsd: unknown"`)
}

func TestThePageOfSevenReplicasNamesTheNextPrimary(t *testing.T) {
	tier.Long(t)
	s := newScene(t, 7)
	primary := s.primary()
	s.open(s.page((primary + 3) % 7))
	s.awaitHeadline("good", `^Good: 7 of 7 replicas work, 2 more may fail\.$`)
	s.signal(syscall.SIGSTOP, primary, (primary+1)%7)
	s.awaitHeadline("degraded", fmt.Sprintf(`^Degraded: 5 of 7 .* Replica %d takes over`, (primary+2)%7))
	s.checkLayout("seven")
	s.commandsInAdvice()
}

func (s *scene) commandsInAdvice() {
	for advice, want := range map[string]string{
		"Start it: bfsd replica --config 'a b/c.toml' --id 2 --dir /x/y":            "bfsd replica --config 'a b/c.toml' --id 2 --dir /x/y",
		"bfsd du shows it, and bfsd never deletes one: bfsd resize --max-files N.":  "bfsd du|bfsd resize --max-files N",
		"If it lasts (bfsd status --watch), run bfsd member replace 2 --host HOST.": "bfsd status --watch|bfsd member replace 2 --host HOST",
		"For ever: bfsd snapshot delete a 'b. c' d":                                 "bfsd snapshot delete a 'b. c' d",
		"bfsd set-aside --undo --dir DIR with each; bfsd doctor --id confirms it":   "bfsd set-aside --undo --dir DIR|bfsd doctor --id",
		"systemctl start bfsd-replica@2 on a; bfsd gateway add NAME makes one":      "systemctl start bfsd-replica@2|bfsd gateway add NAME",
	} {
		got := evaluate[string](s.browser, fmt.Sprintf(`{
			const p = document.createElement("p");
			advise(p, %q);
			p.textContent === %[1]q ? [...p.children].map(c => c.textContent).join("|") : p.textContent
		}`, advice))
		if got != want {
			s.t.Errorf("the commands in %q are %q, want %q", advice, got, want)
		}
	}
}
