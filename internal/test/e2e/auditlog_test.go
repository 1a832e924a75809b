package e2e

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
)

// rowOf returns the words of the first line that matches a pattern, in which a space stands for several.
func rowOf(t *testing.T, table, pattern string) []string {
	t.Helper()
	row := regexp.MustCompile("(?m)^.*" + strings.ReplaceAll(pattern, " ", " +") + ".*$").FindString(table)
	if row == "" {
		t.Fatalf("no line has %q:\n%s", pattern, table)
	}
	return strings.Fields(row)
}

// One of three machines encrypts /home while a replica lies. The operator types the page of
// recovery, and fills in only what its commands have printed.
func TestTheBadNight(t *testing.T) {
	tier.Long(t)
	takeTurn(t)
	s := harness.NewSite(t)
	s.Build.Tag, s.Env = "byzantine", []string{"BFSD_BYZANTINE=2=lie"}
	c := newCluster(s).init("--gateways", "desk,laptop,lab").start()
	machine := func(port, user int) func(string) string {
		g := c.Guest()
		mnt := c.Mount(g, port)
		harness.RunScript(t, g, "mkdir -pm 777 "+mnt+"/home")
		return func(script string) string {
			return harness.RunScript(t, g, fmt.Sprintf("cd %s/home; umask 0; setpriv --reuid %d --regid 100 --clear-groups sh -eu <<'END'\n%s\nEND", mnt, user, script))
		}
	}
	desk, laptop, lab := machine(harness.Port, 1001), machine(c.gatewayAt(1, c.program, "gateway"), 1002), machine(c.gatewayAt(2, c.program, "gateway"), 1003)
	desk("mkdir ann; echo figures >ann/budget; for i in 1 2 3 4 5 6 7 8; do echo letter $i >ann/$i; done")
	c.bfsd("snapshot schedule --off")
	c.bfsd("snapshot create noon")
	laptop("mkdir bob; echo honest work >bob/notes")
	c.bfsd("snapshot create evening")
	const contents = "touch . ann bob; grep -r . ann bob | sort"
	before := lab(contents)
	awaitNextSecond(t)
	const encrypt = `; do text=$(tr a-z n-za-m <$f); echo "$text" >$f; mv $f $f.locked; done`
	laptop("for f in ann/*" + encrypt)
	c.bfsd("snapshot create midnight")
	lab("echo results >run")
	laptop("for f in bob/*" + encrypt + `; echo >"$(printf 'pay\n\033[2J\377')"`)

	_, page, _ := strings.Cut(kit.Read(t, "../../../docs/recovery.md"), "\n## Files are gone")
	blocks := regexp.MustCompile("(?s)```sh\n(.*?)```").FindAllStringSubmatch(page, 6)
	types := func(block int, words ...string) string {
		script := fmt.Sprintf(`cd %s; bfsd() { %s "$@"; }; %s`, c.dir, c.program, strings.NewReplacer(words...).Replace(blocks[block][1]))
		return kit.Output(t, c.Program(t.Context(), "sh", "-ec", script))
	}
	busiest := strings.Fields(strings.Split(c.bfsd("audit log --summary --since 2d"), "\n")[1])
	if busiest[0] != "laptop" || busiest[2] != "1002" || busiest[5] != "10" {
		t.Fatalf("the summary begins with %q", busiest)
	}
	look := func(name string) string {
		return desk("touch .; " + strings.NewReplacer("/mnt/bfsd/home/", "", "NAME", name).Replace(blocks[4][1]))
	}
	culprit := rowOf(t, types(0), "renamed /home/ann/budget")[3:] // after day, time and zone
	log := types(1, "GATEWAY", culprit[0])
	if strings.Contains(log, "\033") || !strings.Contains(log, `$'/home/pay\x0a\x1b[2J\xff'`) {
		t.Errorf("a name is no text in %q", log)
	}
	began := rowOf(t, log, "wrote /home/ann/")
	good := rowOf(t, types(2, "GATEWAY", culprit[0], "TIME", strings.Join(began[:3], " ")), `laptop\(removed\)`)
	types(3, "NAME", good[len(good)-1])
	says(t, look(good[len(good)-1]), "figures")
	undo := undoName.FindString(types(5, "NAME", good[len(good)-1]))
	if after := desk(contents); after != before || good[len(good)-1] != "evening" {
		t.Errorf("%q brings back\n%swant\n%s", good, after, before)
	}
	if strings.Contains(c.bfsd("gateway list"), "laptop") {
		t.Error("the replicas still accept laptop")
	}
	awaitSuspicion(c.Site, c.dir, 2)

	awaitNextSecond(t)
	lab("touch . ann; echo garbage >ann/budget; mv ann old; rm -r old")
	rowOf(t, c.bfsd("audit log /home/ann/budget --since 1h"), `lab \S+ 1003 removed /home/old/budget`)
	says(t, c.bfsd("audit log /home/ann/budget --user 1003 --until 1h"), "no such change")
	says(t, c.bfsd("audit log --front-end lapptop"), "it has records of desk, laptop, lab")
	says(t, c.bfsd("audit log /home/anne/budget"), "the cluster has no anne ")
	says(t, c.bfsd("audit log --front-end (commands) --since yesterday"), "snapshot create noon")
	says(t, c.bfsd("audit policy"), "it has lost no record")
	c.bfsd("gateway add curious")
	says(t, c.exits(1, "audit log --key", harness.KeyPath(c.dir, 105)), "key of an operator or a backup")
	for line := range strings.Lines(c.bfsd("audit log --json --key", filepath.Join(c.dir, "backup-103", "key"))) {
		if !json.Valid([]byte(line)) {
			t.Errorf("%q is no JSON", line)
		}
	}

	// The lock's holder ends when the file has contents, or has gone.
	desk("touch held; (flock held sh -c 'until grep -q . held || [ ! -e held ]; do sleep 0.1; done' </dev/null >/dev/null 2>&1 &)")
	c.awaitLock(`holds write 0-end desk \S+ /home/held`)
	lab("touch .; (flock held true </dev/null >/dev/null 2>&1 &)")
	c.awaitLock(`waits write 0-end lab \S+ /home/held`)
	desk("echo end >held")
	c.awaitLock(`PATH\n$`)

	// Lab's was a second attack. The two newest snapshots before it hold the first one's damage.
	again := rowOf(t, types(0), "1003 wrote /home/ann/budget")
	rowOf(t, types(2, "GATEWAY", again[3], "TIME", strings.Join(again[:3], " ")), `lab.* \(unknown\)`)
	c.bfsd("snapshot delete", undo)
	rowOf(t, c.bfsd("audit log --summary --front-end lab --since", again[0]+"T"+again[1]), `lab.* \(unknown\)`)
	says(t, look("evening"), "figures")
	types(5, "NAME", "evening")
	if after := desk(contents); after != before {
		t.Errorf("the second restore brings back\n%swant\n%s", after, before)
	}

	c.bfsd("member rotate-keys --despite 2")
	says(t, c.bfsd("audit log --front-end operator"), "gateway remove laptop", "snapshot restore evening /home", "member: the replicas change")
}

// awaitNextSecond separates changes in the table, whose times have whole seconds.
func awaitNextSecond(t *testing.T) {
	t.Helper()
	now := time.Now().Unix()
	harness.Await(t, "the next second", func() bool { return time.Now().Unix() > now }, func() string { return time.Now().String() })
}

func (c *cluster) awaitLock(pattern string) {
	c.T.Helper()
	list := func() string { return c.bfsd("lock list /home") }
	harness.Await(c.T, pattern, func() bool { return regexp.MustCompile(strings.ReplaceAll(pattern, " ", " +")).MatchString(list()) }, list)
}
