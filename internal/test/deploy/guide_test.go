package deploy_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/prereq"
	"bfsd/internal/test/testbin"
	"bfsd/internal/test/tier"
)

// guidePages contain the guide's commands, which follow a mark <!-- guide --> or <!-- guide: PART -->. Readers do not see it.
var guidePages = []string{
	repoDir + "docs/guide.md", repoDir + "docs/upgrading.md", repoDir + "docs/configuration.md", repoDir + "docs/backup.md",
	repoDir + "docs/debian.md", repoDir + "docs/encryption.md", repoDir + "docs/mirror.md",
}

// guideBlock matches one block of the guide's commands.
var guideBlock = regexp.MustCompile("(?m)^<!-- guide(?:: (\\w+))? -->\n```sh\n((?s:.*?))^```$")

// shBlock matches the beginning of any block of commands.
var shBlock = regexp.MustCompile("(?m)^```sh$")

// guide returns the guide's commands in order, by part. want has the number of blocks in each part
// that the caller runs.
func guide(t *testing.T, want map[string]int) map[string][]string {
	t.Helper()
	var pages strings.Builder
	for _, page := range guidePages {
		pages.WriteString(kit.Read(t, page))
	}
	parts := partsOf(pages.String())
	for part, blocks := range want {
		if len(parts[part]) != blocks {
			t.Fatalf("part %q of the guide has %d blocks of commands, want %d", part, len(parts[part]), blocks)
		}
	}
	return parts
}

func partsOf(pages string) map[string][]string {
	parts := map[string][]string{}
	for _, m := range guideBlock.FindAllStringSubmatch(pages, -1) {
		parts[m[1]] = append(parts[m[1]], m[2])
	}
	return parts
}

// agreed answers the questions of a block's bfsd deploy.
func agreed(block string) string {
	return strings.ReplaceAll(block, "bfsd deploy", "bfsd deploy --yes")
}

// forReplica turns a block that is typed for replica 1 into that for another.
func forReplica(block string, i int) string {
	return strings.NewReplacer("b.example", replicaHosts[i], "replica-1", fmt.Sprint("replica-", i), "replica 1", fmt.Sprint("replica ", i)).Replace(block)
}

// forClient turns it into that for a gateway or mirror, whose key is in the directory home.
func forClient(block, role, host, home string) string {
	return strings.NewReplacer("b.example", host, "replica-1", home, "replica 1", role).Replace(block)
}

// The test runs every command in the chapters of the guide.
func TestGuideHasNoOtherCommands(t *testing.T) {
	text := kit.Read(t, repoDir+"docs/guide.md")
	begin, end := strings.Index(text, "\n## Four machines"), strings.Index(text, "\n## Files in `deploy`")
	if begin < 0 || end < begin {
		t.Fatal("docs/guide.md has lost the chapters of the guide")
	}
	text = text[begin:end] + kit.Read(t, repoDir+"docs/upgrading.md") + kit.Read(t, repoDir+"docs/debian.md") + kit.Read(t, repoDir+"docs/encryption.md")
	all, marked := len(shBlock.FindAllString(text, -1)), len(guideBlock.FindAllString(text, -1))
	if all == 0 || all != marked {
		t.Errorf("of %d blocks of commands in the guide %d are marked to be tested", all, marked)
	}
}

// TestGuide types the guide's commands word by word on the hosts of a lab. Four machines become a cluster, and another one mounts
// it; all are upgraded by hand, and restarted with other settings; a backup replaces the cluster by a new one; one of the four stops and
// comes back; another dies, and a spare machine replaces it; all are upgraded without their first
// keys; the spare dies, too, and is replaced by editing files; then a third dies, so the new one is needed.
// The new cluster gets a mirror. Firewalls open only the ports that the guide lists.
func TestGuide(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	l := newLab(t, "a.example", "b.example", "c.example", "d.example", "e.example", "f.example", laptop, offsite)
	l.raiseFirewalls()
	parts := guide(t, map[string]int{"": 6, "upgrade": 3, "upgrade_hand": 1, "rolling": 1, "together": 1, "backup": 1, "restore": 3, "edit": 2, "replace": 3, "mirror": 1})
	tree := sourceTree(t, workplace(t))
	if !tier.Third() {
		l.tools = append(l.tools, quickBuild, "BFSD_TRIMPATH=false")
	}
	// The lab's machines share these files: some twenty, or a hundred.
	copied := tier.Stretch("/usr/include/linux/netfilter_bridge", "/usr/include/linux/netfilter")
	checkNoExcuses(t, l.follow(tree, strings.Join(parts[""], ""))) // in one terminal
	l.agree(tree, 0, 1, 2, 3)
	l.sh(laptop, "grep -x 'four of us have this' /mnt/bfsd/hello\numount /mnt/bfsd\nsystemctl stop bfsd-gateway")
	l.sh(desk, "cp -a "+copied+" /mnt/bfsd/tree && sync")
	for i := range replicaHosts {
		l.follow(tree, forReplica(parts["upgrade_hand"][0], i))
		l.operate(tree, "bfsd wait")
	}
	l.follow(tree, forClient(parts["upgrade_hand"][0], "gateway", desk, ""))
	l.sh(desk, "systemctl stop bfsd-gateway")
	l.operate(tree, recoveryPage(t)["The mount hangs"][0])
	l.agree(tree, 0, 1, 2, 3)

	l.operate(tree, "bfsd gateway remove laptop\nbfsd key replace desk\nbfsd tls enable desk desk.example")
	l.set(tree, "view_change_timeout_ms", "600")
	l.operate(tree, parts["rolling"][0])
	l.sh(desk, "test -s /etc/bfsd/gateway/tls/tls.key")
	l.operate(tree, "test ! -e gateway-100")
	l.agree(tree, 0, 1, 2, 3)
	l.set(tree, "checkpoint_interval", "64")
	l.set(tree, "batch_requests", "16")
	l.set(tree, "early_propose", "false")
	l.operate(tree, parts["together"][0])
	l.sh(desk, "cp -a /mnt/bfsd/tree /mnt/bfsd/second && rm -r /mnt/bfsd/second")
	l.agree(tree, 0, 1, 2, 3)

	l.operate(tree, parts["backup"][0])
	l.sh(desk, "rm /mnt/bfsd/hello") // which the backup has
	for _, block := range parts["restore"] {
		l.operate(tree, agreed(block))
	}
	l.agree(tree, 0, 1, 2, 3)
	l.operate(tree, parts["mirror"][0])
	l.checkMirror()

	l.hosts["b.example"].die()
	l.sh(desk, "echo meanwhile > /mnt/bfsd/without-b")
	l.agree(tree, 0, 2, 3)
	if s := l.status(tree); s == nil || s[1].Up {
		t.Errorf("status does not say that replica 1 is off: %+v", s)
	}
	l.boot(l.hosts["b.example"])
	l.follow(tree, "bin/release/bfsd wait --config ~/bfsd-cluster/cluster.toml")
	l.agree(tree, 0, 1, 2, 3)

	l.sh("b.example", "cp /etc/bfsd/replica-1/key first-key")
	l.hosts["c.example"].die()
	l.sh(desk, "echo still > /mnt/bfsd/without-c")
	l.replaceMachine(tree, parts["replace"])
	l.agree(tree, 0, 1, 2, 3)
	l.checkErasedKey()
	l.follow(tree, "echo >>bin/release/bfsd") // another build
	l.operate(tree, agreed(strings.Join(parts["upgrade"], "")))
	l.checkPrograms(tree, "a.example", "b.example", "e.example", "d.example")
	l.sh(desk, "test -s /var/lib/bfsd-gateway/chain-* && echo followed > /mnt/bfsd/with-e")

	l.hosts["e.example"].die()
	for _, block := range parts["edit"] {
		l.operate(tree, strings.ReplaceAll(block, "e.example", "f.example"))
	}
	l.agree(tree, 0, 1, 2, 3)
	l.operate(tree, "ssh b.example cat /etc/bfsd/cluster.toml | cmp - cluster.toml")
	l.sh(desk, `test "$(cat /mnt/bfsd/without-c)" = still && diff -r --no-dereference `+copied+` /mnt/bfsd/tree`)

	l.hosts["a.example"].die() // from here on every quorum includes the new one
	l.sh(desk, "echo again > /mnt/bfsd/without-a && cat /mnt/bfsd/without-a")
	l.agree(tree, 1, 2, 3)
	l.checkFirewalls()
}

// checkErasedKey looks at replica 1 after the first change. Its machine has the first cluster.toml,
// and a copy of its first key.
func (l *lab) checkErasedKey() {
	l.t.Helper()
	l.sh("b.example", "mkdir bfsd/replica-1")
	for _, step := range []struct{ command, want string }{
		{"bfsd wait && bfsd status", "e.example:12050"},
		{"bfsd doctor --id 1 --dir /var/lib/bfsd/replica-1 --key /etc/bfsd/replica-1/key | grep '^ok *key'", "key.epoch-1"},
		{"mv first-key bfsd/replica-1/key && ! bfsd/install replica 1", "would not use this key"},
	} {
		if out := l.sh("b.example", step.command); !strings.Contains(out, step.want) {
			l.t.Errorf("%s does not say %q:\n%s", step.command, step.want, out)
		}
	}
	l.sh("b.example", "test ! -e /etc/bfsd/replica-1/key && rm bfsd/replica-1/key")
}

// elsewhere returns the line with which the guide prepares a terminal for the commands of other pages.
func elsewhere(t *testing.T) string {
	t.Helper()
	m := regexp.MustCompile("open a terminal in the source tree, and type `([^`]+)`").FindStringSubmatch(kit.Read(t, repoDir+"docs/guide.md"))
	if m == nil {
		t.Fatal("docs/guide.md does not say how to run the commands of other pages")
	}
	return m[1]
}

// set edits a setting in the administrator's cluster.toml.
func (l *lab) set(tree, name, value string) {
	l.t.Helper()
	l.follow(tree, "sed -i 's/^ *"+name+" = .*/"+name+" = "+value+"/' ~/bfsd-cluster/cluster.toml\ngrep -qx '"+name+" = "+value+"' ~/bfsd-cluster/cluster.toml")
}

// commandTimeout bounds a hang. One of the commands compiles the release.
const commandTimeout = 20 * time.Minute

// follow types commands of the guide on the administrator's machine, in the source tree. The first failure ends the test.
// It returns their output.
func (l *lab) follow(tree, block string) string {
	l.t.Helper()
	l.t.Logf("$ %s", strings.ReplaceAll(strings.TrimSpace(block), "\n", "\n  "))
	ctx, cancel := context.WithTimeout(l.t.Context(), commandTimeout)
	defer cancel()
	cmd := l.typed(ctx, tree, block)
	cmd.WaitDelay = harness.Patience
	begin := time.Now()
	out, err := cmd.CombinedOutput()
	if err != nil {
		l.t.Fatalf("the guide's command fails: %v\n%s\n%s\n%s", err, block, out, l.logs())
	}
	l.t.Logf("%s(took %.1f s)", out, time.Since(begin).Seconds())
	return string(out)
}

// operate is follow in the cluster's directory, with the tree's program in the PATH.
func (l *lab) operate(tree, block string) string {
	l.t.Helper()
	return l.follow(tree, elsewhere(l.t)+"\n"+block)
}

// typed returns a script that runs in the source tree on the administrator's machine.
func (l *lab) typed(ctx context.Context, tree, script string) *exec.Cmd {
	l.t.Helper()
	caches, err := goCaches()
	kit.Must(l.t, err)
	cmd := l.hosts[admin].command(ctx, "sh", "-euc", "cd "+tree+"\n"+script)
	cmd.Env = slices.Concat(os.Environ(), []string{"HOME=" + l.home()}, caches, l.tools)
	return cmd
}

// home is the administrator's home directory, where the guide puts the cluster's keys.
func (l *lab) home() string {
	l.t.Helper()
	dir := filepath.Join(l.dir, "home")
	kit.Must(l.t, os.MkdirAll(dir, 0o700))
	return dir
}

// goCaches is an environment in which Go finds its caches, whatever the home directory.
var goCaches = sync.OnceValues(func() (env []string, err error) {
	names := []string{"GOCACHE", "GOMODCACHE", "GOPATH"}
	out, err := exec.Command("go", append([]string{"env"}, names...)...).Output()
	if err != nil {
		return nil, err
	}
	for i, value := range strings.Split(strings.TrimSpace(string(out)), "\n") {
		env = append(env, names[i]+"="+value)
	}
	return env, nil
})

// sh runs commands on a host. Each must succeed.
func (l *lab) sh(host, command string) string {
	l.t.Helper()
	ctx, cancel := context.WithTimeout(l.t.Context(), commandTimeout)
	defer cancel()
	out, exit, err := l.run(ctx, host, "set -e\n"+command, nil)
	if err != nil || exit != 0 {
		l.t.Fatalf("on %s: %s: %v, exit code %d\n%s\n%s", host, command, err, exit, out, l.logs())
	}
	return out
}

// replicaStatus is what bfsd status --json says about a replica.
type replicaStatus struct {
	Up       bool
	Executed uint64
	Root     string
}

// status returns the status of all replicas, or nil if the command fails.
func (l *lab) status(tree string) []replicaStatus {
	l.t.Helper()
	out, err := l.typed(l.t.Context(), tree, "bin/release/bfsd status --json --config ~/bfsd-cluster/cluster.toml").Output()
	if err != nil {
		return nil
	}
	var report struct{ Replicas []replicaStatus }
	decode(l.t, out, &report)
	return report.Replicas
}

// agree waits until the replicas are up and have equal states.
func (l *lab) agree(tree string, ids ...int) {
	l.t.Helper()
	var replicas []replicaStatus
	same := func() bool {
		replicas = l.status(tree)
		if replicas == nil {
			return false
		}
		first := replicas[ids[0]]
		for _, i := range ids {
			if r := replicas[i]; !r.Up || r.Root == "" || r != first {
				return false
			}
		}
		return true
	}
	harness.Await(l.t, fmt.Sprint("equal states of replicas ", ids), same, func() string { return fmt.Sprintf("%+v\n%s", replicas, l.logs()) })
	kit.MustNotDiverge(l.t, "a replica of the lab", l.logs())
}

// logs returns the logs of all services.
func (l *lab) logs() string {
	if l.debian != nil {
		return l.journals()
	}
	var all strings.Builder
	for name, h := range l.hosts {
		found, err := filepath.Glob(filepath.Join(h.files, "var/lib/*.log"))
		kit.Must(l.t, err)
		for _, file := range found {
			all.WriteString("--- " + name + " " + filepath.Base(file) + "\n" + kit.Read(l.t, file))
		}
	}
	for name := range l.guests {
		out, _, err := l.run(context.WithoutCancel(l.t.Context()), name, "cat /var/lib/*.log", nil)
		if err != nil {
			out = err.Error()
		}
		all.WriteString("--- " + name + "\n" + out)
	}
	return all.String()
}

// quickBuild replaces the machine's own GOFLAGS for a build in the workplace.
const quickBuild = "GOFLAGS=-buildvcs=auto -ldflags=-w '" + testbin.Unoptimized + "'"

// workplace returns an empty directory, in which a build reuses that of the last test.
func workplace(t *testing.T) string {
	t.Helper()
	dir, leave, err := testbin.Workplace("checkout")
	kit.Must(t, err)
	t.Cleanup(leave)
	return dir
}

// sourceTree copies the source tree, with uncommitted work, to parent/bfsd.
func sourceTree(t *testing.T, parent string) string {
	t.Helper()
	prereq.History(t, "HEAD")
	dir := filepath.Join(parent, "bfsd")
	script := `git clone -q --shared "$2" "$1" && cd "$2" && git ls-files -z --cached --others --exclude-standard --deduplicate |
  while IFS= read -r -d '' f; do if [ -e "$f" ]; then printf '%s\0' "$f"; else rm -f "$1/$f"; fi; done | xargs -0 cp -a --parents -t "$1"`
	kit.Output(t, exec.CommandContext(t.Context(), "bash", "-euo", "pipefail", "-c", script, "bash", dir, repoDir))
	return dir
}
