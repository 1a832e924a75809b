package main

import (
	"encoding/json"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"bfsd/internal/base/exit"
	"bfsd/internal/base/terminal"
	"bfsd/internal/cluster/listen"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
	"bfsd/replica/config"
)

// These tests run the rows of conventions_test.go.

// newSampleCluster starts a cluster with one of everything, and makes its directory the working
// directory. It returns the program.
func newSampleCluster(t *testing.T) (bfsd string) {
	t.Helper()
	s, dir := harness.Local(t), t.TempDir()
	harness.StartUp(s, dir)
	t.Chdir(dir)
	writeSampleFiles(t)
	for _, line := range []string{
		"snapshot schedule --off", "gateway add mover --squash none", "gateway add desk", "operator add bob", "backup add-key offsite",
		"put --key gateway-103/key many /home", "snapshot create first", "quota set --default --max-files 1000",
		"tls enable gateway files.example", "machine add kiosk --export / --read-only", "backup create --output backup.tar", "mirror --dir mirror",
	} {
		cliOK(t, strings.Fields(line)...)
	}
	return terminal.Quote(s.Command(t.Context()).Path)
}

func writeSampleFiles(t *testing.T) {
	t.Helper()
	for _, name := range []string{"many/a", "many/b", "many/c", "few/a"} {
		kit.Write(t, name, "x", 0o644)
	}
	kit.Write(t, "exports", "/home 10.0.0.0/8(rw)\n", 0o644)
}

// having returns the names of the commands with a habit, but for some.
func having(h habit, except ...string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(conventions)), func(name string) bool {
		return conventions[name].habits&h == 0 || slices.Contains(except, name)
	})
}

// badWording matches a plural after 1, and the errors of Go.
var badWording = regexp.MustCompile(`(^|[^\w.,])1 (files|inodes|bytes|exports|replicas|snapshots|names|warnings|directories|days)\b|` +
	`context (deadline|canceled)|i/o timeout|\bEOF\b|dial tcp|interrupted|%!`)

func TestCommandsThatPrintDataPrintJSONAndTables(t *testing.T) {
	tier.Long(t)
	newSampleCluster(t)
	tables := []string{"gateway list", "operator list", "key show", "machine list", "member list", "snapshot list", "quota show", "status", "du", "audit log"}
	heading := regexp.MustCompile(`(?m)^ *[A-Z]+( +[A-Z]+)+$`)
	for _, name := range having(printsData, "bench") { // bench_test.go has its JSON
		code, out, errs := cliRun(t, lineOf(name)...)
		if (code != exit.OK && name != "doctor") || badWording.MatchString(out+errs) || (slices.Contains(tables, name) && !heading.MatchString(out)) {
			t.Errorf("bfsd %s exits with %d:\n%s%s", name, code, out, errs)
		}
		_, out, errs = cliRun(t, lineOf(name, "--json")...)
		for in := json.NewDecoder(strings.NewReader(out)); ; {
			if err := in.Decode(new(map[string]any)); err != nil {
				t.Errorf("bfsd %s --json: %v:\n%s%s", name, err, out, errs)
				break
			}
			if !in.More() {
				break
			}
		}
	}
}

// settings returns all that the irreversible commands change.
func settings(t *testing.T) string {
	t.Helper()
	all := kit.Read(t, "cluster.toml") + kit.Read(t, "gateway-100/key") + kit.Read(t, "gateway-100/tls/tls.crt")
	for _, line := range []string{"key show", "export-policy show", "quota show", "member list", "snapshot diff first"} {
		all += cliOK(t, strings.Fields(line)...)
	}
	return all
}

func TestAChangeThatCannotBeUndoneAsksATerminal(t *testing.T) {
	tier.Long(t)
	bfsd := newSampleCluster(t)
	// These ask only in situations that their own tests make.
	asking := having(irreversible, "deploy", "snapshot schedule", "handles renew", "export-policy upgrade", "snapshot restore", "operator require", "approve")
	before := settings(t)
	typeOnTerminal(t, ".", bfsd+" snapshot restore first /", "n\n", exit.Usage, "All files of all users") // only this path asks
	for _, name := range asking {
		typeOnTerminal(t, ".", bfsd+" "+terminal.QuoteAll(lineOf(name)...), "n\n", exit.Usage, "Go on? [y/N]")
		if after := settings(t); after != before {
			t.Fatalf("bfsd %s was declined, but has changed\n%s\nto\n%s", name, before, after)
		}
	}
	// Those that wait for new machines have their own tests, too.
	asking = slices.DeleteFunc(asking, func(name string) bool { return name == "init" || strings.HasPrefix(name, "member ") })
	for i, name := range asking {
		line := bfsd + " " + terminal.QuoteAll(lineOf(name)...)
		agreed := []struct{ more, typed string }{{"", "y\n"}, {" --yes", ""}, {" </dev/null", ""}}[i%3]
		typeOnTerminal(t, ".", line+agreed.more, agreed.typed, exit.OK, "")
	}
}

func TestNobodyIsAskedAboutAChangeThatIsRefused(t *testing.T) {
	tier.Check(t)
	bfsd := newSampleCluster(t)
	for _, c := range []struct {
		line string
		code int
		want string
	}{
		{"key replace typo", exit.Usage, "typo: no gateway, backup key or operator has that number or name"},
		{"key replace replica-1", exit.Usage, "is a replica"},
		{"operator remove operator", exit.Failure, "cannot remove itself"},
		{"machine remove typo", exit.Failure, "bfsd machine list"},
	} {
		t.Run(c.line, func(t *testing.T) { typeOnTerminal(t, ".", bfsd+" "+c.line, "n\n", c.code, c.want) })
	}
}

func TestKeysAreAddedListedAndRemovedByRole(t *testing.T) {
	tier.Check(t)
	newSampleCluster(t)
	for _, c := range []struct {
		line string
		code int
		want string
	}{
		{"operator list --key operator-105/key", exit.OK, "MEMBER NAME ROLE 102( operator){2} 105 bob operator$"},
		{"operator add bob", exit.OK, "Commands need no --key there if it is in the subdirectory operator-"},
		{"backup create --key backup-106/key --output second.tar", exit.OK, "signed by"},
		{"machine list", exit.OK, "^NAME ACCESS SQUASH FRONT ENDS EXPORT kiosk read-only root gateway /$"},
		{"operator remove desk", exit.Usage, `desk \(gateway 104\) is no operator, so nothing was changed`},
		{"backup remove-key 105", exit.Usage, `bob \(operator 105\) is no backup`},
		{"key replace", exit.Usage, "<member> is missing"},
		{"operator remove bob", exit.OK, `refuse bob \(operator 105\)`},
		{"backup remove-key offsite", exit.OK, `refuse offsite \(backup 106\)`},
		{"gateway list", exit.OK, "103 mover gateway 104 desk gateway$"},
		{"machine remove kiosk", exit.OK, "no longer names kiosk"},
		{"machine list --json", exit.OK, `"machines": \[\]`},
		{"quota set --each /home --max-files default", exit.OK, "default ends its limit"},
	} {
		code, out, errs := cliRun(t, strings.Fields(c.line)...)
		if code != c.code || !regexp.MustCompile(c.want).MatchString(strings.Join(strings.Fields(out+errs), " ")) {
			t.Errorf("bfsd %s exits with %d, and does not say %q:\n%s%s", c.line, code, c.want, out, errs)
		}
	}
}

func TestDeployForgetsTheHostOfARemovedGateway(t *testing.T) {
	tier.Check(t)
	newSampleCluster(t)
	kit.Write(t, "deploy.json", `{"members": {"gateway-104": {"host": "stolen.example"}}}`, 0o644)
	typeIn(t, "gateway remove desk", exit.OK, "revoked")
	if notes := kit.Read(t, "deploy.json"); strings.Contains(notes, "stolen.example") {
		t.Errorf("deploy.json still has the host:\n%s", notes)
	}
}

// The archive is damaged and no replica runs, so a command that began its work would fail with
// another exit code.
func TestAWrongLocalPathIsRefusedBeforeTheWorkBegins(t *testing.T) {
	tier.Check(t)
	t.Chdir(initCluster(t))
	kit.Write(t, "damaged.tar", strings.Repeat("x", 4096), 0o600)
	const restore = "backup restore damaged.tar --hosts a,b,c,d "
	for line, want := range map[string]string{
		"backup verify damaged.tar --trust absent.toml": "absent.toml",
		restore + "--dir new --trust absent.toml":       "absent.toml",
		restore + "--dir new --encrypt absent":          "absent",
		restore + "--dir new --passphrase-file absent":  "absent",
		restore + "--dir /dev/fd/new":                   "choose another --dir",
		"backup create --output /dev/fd/backup.tar":     "choose another --output",
	} {
		if code, _, errs := cliRun(t, strings.Fields(line)...); code != exit.Failure || !strings.Contains(errs, want) {
			t.Errorf("bfsd %s exits with %d: %s", line, code, errs)
		}
	}
}

// The replicas' ports accept connections and never answer, like those of frozen processes.
func TestTheTimeoutEndsEveryCommandOnTime(t *testing.T) {
	tier.Timed(t)
	const timeout, slack = 4 * time.Second, 2 * time.Second
	s, dir := harness.Local(t), t.TempDir()
	up, _ := harness.StartUp(s, dir)
	t.Chdir(dir)
	writeSampleFiles(t)
	cliOK(t, "gateway", "add", "mover", "--squash", "none")
	cliOK(t, "gateway", "add", "desk")
	up.Stop()
	records, _ := filepath.Glob("replica-*/started-*")
	for _, record := range append(records, "started-up") { // or each command would refuse its copy of the directory at once
		kit.Must(t, os.Remove(record))
	}
	cluster, err := config.Load("cluster.toml")
	kit.Must(t, err)
	for _, r := range cluster.Replicas {
		for _, addr := range []string{r.Peer, r.NFS, r.Status} {
			l, err := listen.TCP(t.Context(), "a frozen replica", addr)
			kit.Must(t, err)
			defer l.Close()
		}
	}
	var all sync.WaitGroup
	for name, command := range shownCommands(t) {
		if shownFlags(command)["timeout"] == nil || name == "deploy" { // its timeout is for each host
			continue
		}
		own := t.TempDir() // a key is used by one command at a time
		kit.Must(t, os.CopyFS(own, os.DirFS(".")))
		kit.Must(t, exec.CommandContext(t.Context(), "chmod", "-R", "go=", own).Run())
		all.Go(func() {
			cmd := s.Command(t.Context(), lineOf(name, "--timeout", timeout.String())...)
			cmd.Dir = own
			began := time.Now()
			out, err := cmd.CombinedOutput()
			if took := time.Since(began); err == nil || took > timeout+slack || badWording.Match(out) {
				t.Errorf("bfsd %s ends after %v (%v):\n%s", name, took, err, out)
			}
		})
	}
	all.Wait()
}
