package deploy_test

import (
	"cmp"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"bfsd/internal/test/kit"
	"bfsd/internal/test/testbin"
)

// printed is a command in a message, or in the string literal that a message is made from.
type printed struct {
	// name is the command with its flags, such as "bfsd snapshot delete --all". It has no values,
	// and no flags that only say where something is, so rewording a message does not change it.
	name string
	line string // as it is typed
}

// notTyped are the printed commands that TestAdviceDoesNoHarm does not type, and why.
var notTyped = map[string]string{
	"mount":            "needs a kernel's client: the tests of internal/test/e2e mount with these options",
	"umount":           "as mount",
	"cp":               "only named as a program that users run",
	"ulimit":           "may exceed the hard limit of the machine that runs the test",
	"dmesg":            "only reads, and needs a real machine",
	"systemctl status": "as dmesg",
	"systemctl edit":   "opens an editor: the histories of internal/admin/rollout follow this advice in their model",
	"smartctl":         "as dmesg",
	"timedatectl":      "as dmesg",

	"bfsd export-policy upgrade": "needs a cluster of release 0.11: TestDeployUpgradesAnOpenGatewayBesideAWriter types it",
	"bfsd handles renew":         "needs the data of release 0.1: TestHandlesOfTheFirstReleaseAreRenewed of internal/test/e2e types it",
	"bfsd put":                   "only named as the next step: the tests of docs/moving.md in internal/test/e2e type it",

	"bfsd deploy --pause":                     "needs a cluster of release 0.10: TestDeployUpgradesRelease010WithAPause types it",
	"bfsd export-policy upgrade --keep-hosts": "as bfsd export-policy upgrade",
	"bfsd up --take-over":                     "needs a copy of bfsd up's directory: TestOnlyTheOriginalServesItsMounts of cmd/bfsd types it",
	"bfsd backup create --output --stopped":   "the situation of bfsd backup create --stopped adds --output, and so does TestThePageOfRecovery",
}

// The commands besides bfsd's that messages can name. The second kind are also words, or names of
// operations, and count only with an argument.
var (
	systemCommands = []string{
		"systemctl start", "systemctl stop", "systemctl restart", "systemctl status", "systemctl edit", "journalctl", "install replica",
		"ip netns list", "ulimit", "dmesg", "smartctl", "timedatectl", "kubectl", "sysctl", "setcap",
	}
	fileCommands = []string{"chmod", "chown", "rm", "mv", "cp", "rsync", "tar", "zstd", "mount", "umount", "ss"}
)

var (
	whereFlags = []string{"--config", "--key", "--dir", "--id", "--passphrase-file"}
	// A value has a digit or a sign that prose lacks, or is a placeholder in capitals.
	valueWord  = regexp.MustCompile(`^-|[0-9/%=@'|_]|\w[.,-]\w|^[A-Z][A-Z:]*$`)
	proseWords = []string{"and", "or", "with", "without", "if", "unless", "but", "then", "bfsd"}
	flagName   = regexp.MustCompile(`^--[a-z0-9-]+`)
	ownName    = regexp.MustCompile(`%s ([a-z])`)
	helpEntry  = regexp.MustCompile(`(?m)^  ([a-z-]+(?: [a-z-]+)?)(?: \(\w+\))?  `)
)

// commandReader finds commands in text.
type commandReader struct{ starts [][]string }

func newCommandReader(t *testing.T) commandReader {
	t.Helper()
	commands := slices.Concat([]string{"bfsd gateway"}, systemCommands, fileCommands)
	for _, entry := range helpEntry.FindAllStringSubmatch(outputOf(t, testbin.Bfsd(t), "--help"), -1) {
		commands = append(commands, "bfsd "+entry[1])
	}
	var r commandReader
	for _, command := range commands {
		r.starts = append(r.starts, strings.Fields(command))
	}
	slices.SortStableFunc(r.starts, func(a, b []string) int { return len(b) - len(a) })
	return r
}

// word is a word of a message without the punctuation around it.
type word struct {
	text string
	last bool // punctuation or the end of a line follows
}

func wordsOf(text string) (words []word) {
	for line := range strings.Lines(text) {
		for field := range strings.FieldsSeq(line) {
			bare := cmp.Or(strings.TrimRight(field, `.,;:)"`), field) // a single dot is a directory
			words = append(words, word{strings.TrimLeft(bare, `("`), bare != field})
		}
		if len(words) > 0 {
			words[len(words)-1].last = true
		}
	}
	return words
}

func (r commandReader) read(text string) (found []printed) {
	words := wordsOf(text)
	for i := range words {
		for _, start := range r.starts {
			if !begins(words[i:], start) {
				continue
			}
			command := readCommand(words[i:], start)
			if !slices.Contains(fileCommands, command.line) {
				found = append(found, command)
			}
			break
		}
	}
	return found
}

func begins(words []word, start []string) bool {
	for i, want := range start {
		if i == len(words) || words[i].text != want || (words[i].last && i < len(start)-1) {
			return false
		}
	}
	return true
}

// readCommand reads the arguments after start, up to the first word of prose.
func readCommand(words []word, start []string) printed {
	line, flags := slices.Clone(start), []string{}
	for i := len(start); i < len(words) && !words[i-1].last; i++ {
		text := words[i].text
		beforeFlag := !words[i].last && i+1 < len(words) && strings.HasPrefix(words[i+1].text, "--")
		isValue := valueWord.MatchString(text) || beforeFlag || slices.Contains(whereFlags, words[i-1].text)
		if !isValue || slices.Contains(proseWords, text) {
			break
		}
		line = append(line, text)
		flag := flagName.FindString(text)
		if start[0] == "bfsd" && flag != "" && !slices.Contains(whereFlags, flag) {
			flags = append(flags, flag)
		}
	}
	slices.Sort(flags)
	return printed{strings.Join(slices.Concat(start, flags), " "), strings.Join(line, " ")}
}

// inspect visits the nodes of a Go file, as ast.Inspect does.
func inspect(t *testing.T, path string, visit func(ast.Node) bool) {
	t.Helper()
	file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
	kit.Must(t, err)
	ast.Inspect(file, visit)
}

// literalsOf returns the strings of a Go file, one to a line, with sums of strings joined.
func literalsOf(t *testing.T, path string) string {
	t.Helper()
	var texts strings.Builder
	inspect(t, path, func(n ast.Node) bool {
		e, ok := n.(ast.Expr)
		if !ok || textOf(e) == "%s" {
			return true
		}
		texts.WriteString(textOf(e) + "\n")
		return false
	})
	if strings.Contains(kit.Read(t, path), "OwnName()") {
		return ownName.ReplaceAllString(texts.String(), "bfsd $1")
	}
	return texts.String()
}

// textOf has %s for each part that is not a literal.
func textOf(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.BasicLit:
		if text, err := strconv.Unquote(e.Value); err == nil {
			return text
		}
	case *ast.BinaryExpr:
		if sum := textOf(e.X) + textOf(e.Y); e.Op == token.ADD && sum != "%s%s" {
			return sum
		}
	}
	return "%s"
}

// productLiterals returns the strings of each file of the product.
func productLiterals(t *testing.T) map[string]string {
	t.Helper()
	texts := map[string]string{}
	notShipped := []string{repoDir + "internal/test", repoDir + "bench/demo"}
	visit := func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && (slices.Contains(notShipped, path) || d.Name() == "testdata"):
			return fs.SkipDir
		case strings.HasSuffix(path, ".go") && !strings.HasSuffix(path, "_test.go"):
			texts[path] = literalsOf(t, path)
		}
		return nil
	}
	for _, dir := range []string{"cmd", "files", "fsstate", "internal", "nfs", "replica"} {
		kit.Must(t, filepath.WalkDir(repoDir+dir, visit))
	}
	return texts
}

// typedCommands returns the names that the situations take from messages.
func typedCommands(t *testing.T) (names []string) {
	t.Helper()
	visit := func(n ast.Node) bool {
		call, ok := n.(*ast.CallExpr)
		if !ok {
			return true
		}
		if method, ok := call.Fun.(*ast.SelectorExpr); ok && method.Sel.Name == "command" {
			names = append(names, textOf(call.Args[0]))
		}
		return true
	}
	inspect(t, "advice_test.go", visit)
	inspect(t, "recovery_test.go", visit)
	return names
}

// A new command, or a new flag, in a message or a help text needs a situation in advice_test.go.
func TestEveryPrintedCommandIsTyped(t *testing.T) {
	reader, typed := newCommandReader(t), typedCommands(t)
	found := map[string]bool{}
	for path, text := range productLiterals(t) {
		for _, command := range reader.read(text) {
			found[command.name] = true
			if !slices.Contains(typed, command.name) && notTyped[command.name] == "" {
				t.Errorf("%s prints %q, but no situation in advice_test.go types command(%q)", path, command.line, command.name)
			}
		}
	}
	for _, name := range slices.AppendSeq(typed, maps.Keys(notTyped)) {
		if !found[name] {
			t.Errorf("no message has the command %q any more", name)
		}
	}
}
