package paper

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"bfsd/bench/internal/launch"
	"bfsd/internal/test/kernelclient"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/netns"
	"bfsd/internal/test/prereq"
	"bfsd/internal/test/testbin"
	"bfsd/internal/test/tier"
)

const (
	root = "../../.."
	docs = root + "/docs/"
)

var (
	shellBlock = regexp.MustCompile("(?ms)^```sh\n(.*?)^```$")
	codeLink   = regexp.MustCompile("\\[`(\\w+)`\\]\\(([^)]+\\.go)\\)")
	diagramURL = regexp.MustCompile(`<(http://[^>]+)/diagram>`)
)

func TestThePagesPlacesInTheCodeExist(t *testing.T) {
	links := codeLink.FindAllStringSubmatch(kit.Read(t, docs+"paper.md"), -1)
	if len(links) < 10 {
		t.Errorf("found only %d links to code", len(links))
	}
	for _, link := range links {
		name, file := link[1], link[2]
		declaration := regexp.MustCompile(`(?m)^(type|var|func( \([^)]+\))?) ` + name + `\b`)
		if !declaration.MatchString(kit.Read(t, docs+file)) {
			t.Errorf("%s does not declare %s", file, name)
		}
	}
}

// smallGo replaces the go command, so that the page's benchmarks run once and briefly, and write
// nothing into the source tree.
const smallGo = `go() {
	case "$1 $2" in
	"run ./bench/null") shift 2; bin/null "$@" --quick ;;
	"run ./bench/andrew") shift 2; bin/andrew "$@" --quick --phases MakeDir --memory 256 --bfsd "$PWD/bin/bfsd" ;;
	"run ./bench/report") shift 2; bin/report "$@" ;;
	*) command go -C "$ROOT" "$@" ;;
	esac
}
`

// reader types the page's commands, in a directory and a network of its own.
type reader struct {
	t      *testing.T
	ns     *netns.Namespace
	dir    string
	blocks []string // those not typed yet
}

func TestThePagesCommandsShowWhatItSays(t *testing.T) {
	tier.Long(t)
	prereq.Kernel(t, kernelclient.Available())
	page := kit.Read(t, docs+"paper.md")
	r := newReader(t, page)
	address := diagramURL.FindStringSubmatch(page)[1]

	stop := r.makeUp()
	r.await(address+"/diagram", "<svg")
	r.run(`in \.snapshot/one `)
	r.await(address+"/api/diagram", `"request":{`)
	r.run(`in \.snapshot/two `)
	r.await(address+"/api/diagram", `"view_change":{`)
	stop()

	r.run("NEW-VIEW v1", "--- PASS: TestScripts/view_change")
	r.run(`OSDI '99: 0/0 \| 3\.35`, `ours: 0/0 \| [\d.]+ ×`, `ours: 4k/0 \| [\d.]+ ×`, `ours: 0/4k \| [\d.]+ ×`)
	r.run(`\| digest replies \| \d+ ×`, `\| tentative execution \| \d+ ×`, `\| read-only operations \| \d+ ×`, "delayed by 1ms")
	r.run(`view-change timeout is 0\.\d+ s`, `\| n = 4 \| \d+ \| \d\.\d+`, `One checkpoint of a state`)
	const pairs = `BFS strict +×.*\n +ours: bfs without read_only .*×.*\n.*BFS r/o lookup +×.*\n +ours: bfs without following .*×`
	r.run(`\(BFS-nr and plain\)\.\s+.*\n.*`+pairs, `\(NFS-std and knfsd-ext4\)\.\s+.*\n.*`+pairs+`|knfsd-ext4: skipped`)
	r.expect(kit.Read(t, filepath.Join(r.dir, "observations/report.html")), `BFS strict.*\n.*ours: bfs without read_only`)
	if len(r.blocks) > 0 {
		t.Errorf("the page has more commands: %q", r.blocks)
	}
}

func newReader(t *testing.T, page string) *reader {
	t.Helper()
	ns, err := netns.New(t.Context())
	kit.Must(t, err)
	t.Cleanup(func() { kit.Must(t, ns.Close()) })
	r := &reader{t: t, ns: ns, dir: t.TempDir()}
	for _, block := range shellBlock.FindAllStringSubmatch(page, -1) {
		r.blocks = append(r.blocks, block[1])
	}
	bin := filepath.Join(r.dir, "bin")
	build := exec.CommandContext(t.Context(), "go", "build", "-C", root, "-ldflags=-w", "-o", bin+"/", "./bench/andrew", "./bench/null", "./bench/report")
	out, err := build.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	kit.Must(t, os.Symlink(testbin.Bfsd(t), filepath.Join(bin, "bfsd")))
	return r
}

func (r *reader) next() string {
	if len(r.blocks) == 0 {
		r.t.Fatal("the page has too few commands")
	}
	block := r.blocks[0]
	r.blocks = r.blocks[1:]
	return block
}

func (r *reader) command(script string) *exec.Cmd {
	source, err := filepath.Abs(root)
	kit.Must(r.t, err)
	cmd := r.ns.Command(r.t.Context(), "sh", "-c", smallGo+script)
	cmd.Dir = r.dir
	cmd.Env = append(os.Environ(), "ROOT="+source)
	return cmd
}

// makeUp does what the next block does, without building the program again.
func (r *reader) makeUp() (stop func()) {
	if block := r.next(); block != "make up\n" {
		r.t.Fatalf("the page begins with %q", block)
	}
	var group launch.Group
	stop = func() { kit.Must(r.t, group.Stop()) }
	r.t.Cleanup(func() { _ = group.Stop() }) // after a failure
	_, err := group.Start("bfsd up", r.command("exec bin/bfsd up >up.log"))
	kit.Must(r.t, err)
	err = launch.Await(r.t.Context(), time.Minute, "bfsd up", func(context.Context) (bool, error) {
		log, _ := os.ReadFile(filepath.Join(r.dir, "up.log")) // missing at first
		return strings.Contains(string(log), "\nready\n"), group.Running()
	})
	kit.Must(r.t, err)
	return stop
}

// run types the next block, whose output must match the patterns.
func (r *reader) run(patterns ...string) {
	r.t.Helper()
	block := r.next()
	out, err := r.command(block).CombinedOutput()
	if err != nil {
		r.t.Fatalf("%s: %v\n%s", block, err, out)
	}
	r.expect(string(out), patterns...)
}

func (r *reader) expect(text string, patterns ...string) {
	r.t.Helper()
	for _, pattern := range patterns {
		if !regexp.MustCompile(pattern).MatchString(text) {
			r.t.Errorf("nothing matches %s in:\n%s", pattern, text)
		}
	}
}

// await waits until a page of the gateway matches a pattern.
func (r *reader) await(url, pattern string) {
	r.t.Helper()
	dial := func(ctx context.Context, _, address string) (net.Conn, error) { return r.ns.Dial(ctx, address) }
	client := http.Client{Transport: &http.Transport{DialContext: dial}}
	defer client.CloseIdleConnections()
	var body []byte
	err := launch.Await(r.t.Context(), time.Minute, fmt.Sprintf("%s at %s", pattern, url), func(ctx context.Context) (bool, error) {
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
		if err != nil {
			return false, err
		}
		response, err := client.Do(request)
		if err != nil {
			return false, err
		}
		defer response.Body.Close()
		body, err = io.ReadAll(response.Body)
		return regexp.MustCompile(pattern).Match(body), err
	})
	if err != nil {
		r.t.Fatalf("%v\n%s", err, body)
	}
}
