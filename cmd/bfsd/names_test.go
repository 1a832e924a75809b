package main

import (
	"encoding/json"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"

	"github.com/alecthomas/kong"

	"bfsd/internal/admin/operator"
	"bfsd/internal/base/exit"
	"bfsd/internal/base/terminal"
	"bfsd/internal/client/nfsclient"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
	"bfsd/replica/config"
)

// Each hostile name begins with nameMark, by which it is found again in whatever form.
const (
	nameMark   = "zq_"
	notUTF8    = nameMark + "M\xfcller"
	shellWords = nameMark + `it's $(id) "\: context canceled`
)

var hostileNames = []string{nameMark + "\x1b[31m\a\t\r\nforged", nameMark + "\u009b31m\u202etxt", shellWords, notUTF8}

// takesNoNames are the commands that the test of names does not run by their rows.
var takesNoNames = []string{
	"up", "replica", "gateway run", "plain", // they serve until they are stopped; their logs are checked
	"deploy", "member replace", "member grow", "member move", "member shrink", "member rotate-keys", "rescue finish", // they wait for machines
	"init", "operator require", // they would keep the other commands from working
	"set-aside",    // it changes the working directory of this process
	"bench", "sim", // they use no cluster, and take long
}

// checkText fails unless a text is harmless, and has the hostile names only in the forms that show gives them.
func checkText(t *testing.T, source, text string, show ...func(string) string) {
	t.Helper()
	for line := range strings.Lines(text) {
		rest := strings.TrimSuffix(line, "\n")
		harmful := !utf8.ValidString(rest) || strings.ContainsFunc(rest, func(r rune) bool { return !unicode.IsPrint(r) })
		for _, name := range hostileNames {
			for _, form := range show {
				shown := form(name)
				_, after, _ := strings.Cut(shown, nameMark)
				rest = strings.ReplaceAll(rest, strings.TrimRight(nameMark+after, `'"`), "")
			}
		}
		if harmful || strings.Contains(rest, nameMark) {
			t.Errorf("%q does not treat a name as text:\n%q", source, line)
		}
	}
}

func asJSON(name string) string {
	var out strings.Builder
	_ = terminal.PrintJSON(&out, name, "") // a string and a Builder cannot fail
	return strings.TrimSpace(out.String())
}

func asTOML(name string) string {
	data, _ := (&config.ExportPolicy{Exports: []config.Export{{Path: name}}}).Encode() // a string cannot fail
	return strings.TrimSpace(string(data))
}

// runWithNames runs a command, and checks all that it prints.
func runWithNames(t *testing.T, args ...string) (code int, stdout, stderr string) {
	t.Helper()
	code, stdout, stderr = cliRun(t, args...)
	line := strings.Join(args, " ")
	forms := []func(string) string{terminal.Quote}
	switch {
	case slices.Contains(args, "--json"):
		forms = append(forms, asJSON, func(name string) string { return asJSON(terminal.Quote(name)) })
	case strings.HasPrefix(line, "export-policy show"):
		forms = append(forms, asTOML)
	case strings.HasPrefix(line, "audit log"): // the replicas have stored each command as one sentence
		forms = append(forms, terminal.Printable)
	}
	checkText(t, line, stdout, forms...)
	forms = []func(string) string{terminal.Quote, strconv.Quote} // the latter where a value does not parse
	if slices.Contains(args, "--front-end") {                    // kong splits that list by characters
		forms = append(forms, func(name string) string { return terminal.Quote(strings.ToValidUTF8(name, "\ufffd")) })
	}
	checkText(t, line, stderr, forms...)
	return code, stdout, stderr
}

func mustRunWithNames(t *testing.T, args ...string) (stdout, stderr string) {
	t.Helper()
	code, stdout, stderr := runWithNames(t, args...)
	if code != exit.OK {
		t.Fatalf("bfsd %q exits with %d:\n%s%s", args, code, stdout, stderr)
	}
	return stdout, stderr
}

// addHostileNames gives the sample cluster files, quotas, exports and write-once exports with those names.
func addHostileNames(t *testing.T) {
	t.Helper()
	for _, name := range hostileNames {
		kit.Write(t, filepath.Join("tree/home", name, name), "x", 0o644)
		kit.Write(t, filepath.Join("tree/shared", name, name), "x", 0o644)
		kit.Must(t, os.MkdirAll(filepath.Join("tree/once", name), 0o755))
	}
	mustRunWithNames(t, "put", "--key", "gateway-103/key", "tree", "/")
	mustRunWithNames(t, "snapshot", "create", "named")
	var writeOnce string
	for _, name := range hostileNames {
		mustRunWithNames(t, "quota", "set", "--dir", "/home/"+name, "--max-files", "100")
		code, _, errs := runWithNames(t, "machine", "add", "guest", "--export", "/shared/"+name)
		if (code == exit.OK) != utf8.ValidString(name) {
			t.Fatalf("exporting %q exits with %d: %s", name, code, errs)
		}
		if code == exit.OK {
			path, err := json.Marshal("/once/" + name) // TOML reads these escapes, too
			kit.Must(t, err)
			writeOnce += "[[export]]\npath = " + string(path) + "\nseal_after = '1h'\nkeep = '1d'\n"
		}
	}
	shown, _ := mustRunWithNames(t, "export-policy", "show")
	mustRunWithNames(t, "export-policy", "set", "--force", kit.Write(t, "policy.toml", shown+writeOnce, 0o644))
}

// hostileLines returns a command's row, and copies of it with a hostile name in each argument or flag that takes one.
func hostileLines(name string, command *kong.Node) [][]string {
	row, flags := lineOf(name), shownFlags(command)
	var arguments []int // their places in the row
	for i := len(strings.Fields(name)); i < len(row); i++ {
		flag, isFlag := strings.CutPrefix(row[i], "--")
		if !isFlag {
			arguments = append(arguments, i)
		} else if !flags[flag].IsBool() {
			i++
		}
	}
	lines := [][]string{row}
	for i, argument := range command.Positional {
		for _, value := range hostileValues(argument.Name == "path" || argument.Name == "target") {
			if i < len(arguments) {
				lines = append(lines, slices.Replace(slices.Clone(row), arguments[i], arguments[i]+1, value))
			} else {
				lines = append(lines, lineOf(name, value))
			}
		}
	}
	for _, flag := range slices.Sorted(maps.Keys(flags)) {
		kind := flags[flag].PlaceHolder
		if !slices.Contains([]string{"PATH", "PATTERN", "NAME", "GATEWAY", "SNAPSHOT"}, kind) && flag != "output" {
			continue
		}
		others := slices.Clone(row)
		if i := slices.Index(row, "--"+flag); i >= 0 {
			others = slices.Delete(others, i, i+2)
		}
		for _, value := range hostileValues(kind == "PATH") {
			lines = append(lines, slices.Concat(others, []string{"--" + flag, value}))
		}
	}
	return lines
}

// hostileValues returns the names, or paths with them: of a directory, an export, a write-once export, and nothing.
func hostileValues(paths bool) (values []string) {
	if !paths {
		return hostileNames
	}
	for _, name := range hostileNames {
		values = append(values, "/home/"+name)
	}
	return append(values, "/shared/"+shellWords, "/once/"+shellWords, "/"+shellWords) // no filter would hide that it lacks quotes
}

// forEachHostileLine leaves the commands that destroy something to the end.
func forEachHostileLine(t *testing.T, f func(command *kong.Node, line []string)) {
	t.Helper()
	commands := shownCommands(t)
	for _, last := range []habit{0, irreversible} {
		for _, name := range slices.Sorted(maps.Keys(commands)) {
			if conventions[name].habits&irreversible != last || slices.Contains(takesNoNames, name) {
				continue
			}
			for _, line := range hostileLines(name, commands[name]) {
				f(commands[name], line)
			}
		}
	}
}

func TestNamesStayTextInEveryCommand(t *testing.T) {
	tier.Long(t)
	newSampleCluster(t)
	addHostileNames(t)
	forEachHostileLine(t, func(command *kong.Node, line []string) {
		runWithNames(t, line...)
		if shownFlags(command)["json"] != nil {
			runWithNames(t, slices.Concat(line, []string{"--json"})...)
		}
	})
	for _, line := range []string{"audit log", "audit log --json", "audit log --summary", "snapshot diff named", "snapshot diff named --json", "doctor"} {
		runWithNames(t, strings.Fields(line)...)
	}
	checkLogs(t)
}

// checkLogs has a replica refuse mounts, whose paths it logs, and then reads the logs of all members.
func checkLogs(t *testing.T) {
	t.Helper()
	cluster, err := config.Load("cluster.toml")
	kit.Must(t, err)
	for i, name := range hostileNames {
		c, err := nfsclient.Dial(t.Context(), cluster.Replicas[i].NFS)
		kit.Must(t, err)
		_, _ = c.Mount(t.Context(), "/shared/"+name) // the log shows the refusal
		c.Close()
	}
	harness.Await(t, "a name in a log", func() bool { return strings.Contains(kit.Read(t, "replica-0/log"), nameMark) }, nil)
	logs, err := filepath.Glob("*-*/log")
	kit.Must(t, err)
	for _, log := range logs {
		checkText(t, log, kit.Read(t, log), strconv.Quote)
	}
}

func TestNamesStayTextInProposals(t *testing.T) {
	tier.Long(t)
	newSampleCluster(t)
	addHostileNames(t)
	cliOK(t, "operator", "add", "cat")
	cliOK(t, "operator", "require", "2")
	var reviews string
	forEachHostileLine(t, func(command *kong.Node, line []string) {
		if shownFlags(command)["propose"] == nil {
			return
		}
		kit.Must(t, os.RemoveAll("p"))
		runWithNames(t, slices.Concat(line, []string{"--propose", "p"})...)
		_, review, _ := runWithNames(t, strings.Fields("approve p"+asBob)...) // without --yes it only shows
		reviews += review
	})
	for _, name := range hostileNames {
		if want := terminal.QuoteASCII("/home/" + name); !strings.Contains(reviews, want) {
			t.Errorf("no proposal has shown %s", want)
		}
	}
}

func TestPrintedNamesAreReadBack(t *testing.T) {
	tier.Long(t)
	newSampleCluster(t)
	addHostileNames(t)
	cliOK(t, "quota", "off")
	advice := regexp.MustCompile(`bfsd quota set --dir (.*) --max-files`)
	for _, name := range hostileNames {
		_, warning := mustRunWithNames(t, "quota", "set", "--dir", "/home/"+name, "--max-bytes", "1GiB")
		word := advice.FindStringSubmatch(warning)
		if word == nil {
			t.Fatalf("no advice for %q: %s", name, warning)
		}
		read, err := exec.CommandContext(t.Context(), "bash", "-c", "printf %s "+word[1]).Output()
		if err != nil || string(read) != "/home/"+name {
			t.Errorf("the advice for %q names %q: %v", name, read, err)
		}
	}
	before, _ := mustRunWithNames(t, "export-policy", "show")
	mustRunWithNames(t, "export-policy", "set", kit.Write(t, "policy.toml", before, 0o644))
	after, _ := mustRunWithNames(t, "export-policy", "show")
	version := regexp.MustCompile(`version = \d+`)
	if version.ReplaceAllString(after, "") != version.ReplaceAllString(before, "") {
		t.Errorf("export-policy set has made of\n%s\nthis:\n%s", before, after)
	}
	if code, _, errs := cliRun(t, "export-policy", "allow", "--front-end", "gateway", "--export", "/home/"+notUTF8); code != exit.Usage {
		t.Errorf("export-policy allow exits with %d for a path that is not UTF-8: %s", code, errs)
	}
	for _, command := range []string{"gateway add", "operator add", "backup add-key"} {
		for _, name := range ambiguousNames {
			typeIn(t, command+" -- "+name, exit.Usage, "looks like a flag")
		}
	}
}

var ambiguousNames = []string{"--yes", "-", "100", ".", ".."}

func TestOnlyMembersThatExistMayLookLikeFlagsOrNumbers(t *testing.T) {
	file := filepath.Join(initCluster(t), "cluster.toml")
	for _, name := range ambiguousNames {
		typeIn(t, "init --hosts 127.0.0.1,127.0.0.1,127.0.0.1,127.0.0.1 --dir "+t.TempDir()+" --gateways="+name, exit.Usage, "looks like a flag")
		cluster, err := config.Load(file)
		kit.Must(t, err)
		cluster.Clients[1].Name = name
		kit.Must(t, cluster.Validate())
		_, err = operator.Client(cluster, name)
		kit.Must(t, err)
	}
}
