package deploy_test

import (
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"bfsd/internal/test/kit"
	"bfsd/internal/test/testbin"
	"bfsd/internal/test/tier"
)

var (
	shellBlock   = regexp.MustCompile("(?ms)^```sh\n(.*?)^```$")
	codeSpan     = regexp.MustCompile("`(bfsd [^`]+)`")
	shellComment = regexp.MustCompile(`(?m)(^|\s)#.*$`)
	commandEnd   = regexp.MustCompile(`&&|\|\||[;|&\n]|\)\n`)
	redirection  = regexp.MustCompile(`\s\d?[<>].*$`)
)

// placeholders are words that stand for a value in the pages, and a value of the type that the flag wants.
var placeholders = map[string]string{"$i": "0", "I": "0", "ID": "100", "N": "1", "TIME": "1h", "SIZE": "8GiB", "NETWORK": "10.0.0.0/8", "P": "12050"}

// documentedCommands are the command lines of bfsd in a page, without the program's name.
func documentedCommands(page string) (commands [][]string) {
	var script strings.Builder
	for _, m := range shellBlock.FindAllStringSubmatch(page, -1) {
		script.WriteString(shellComment.ReplaceAllString(strings.ReplaceAll(m[1], "\\\n", " "), "") + "\n")
	}
	for _, m := range codeSpan.FindAllStringSubmatch(codeBlock.ReplaceAllString(page, ""), -1) {
		script.WriteString(m[1] + "\n")
	}
	for _, command := range commandEnd.Split(script.String(), -1) {
		words := strings.Fields(redirection.ReplaceAllString(command, ""))
		if len(words) < 2 || path.Base(words[0]) != "bfsd" {
			continue
		}
		var args []string
		for _, word := range words[1:] {
			if value, ok := placeholders[word]; ok {
				word = value
			}
			if word != "…" {
				args = append(args, strings.Trim(word, `'"`))
			}
		}
		commands = append(commands, args)
	}
	return commands
}

// bfsd has every command and flag that the documentation names. With --help it parses the rest of the line and does nothing.
func TestDocumentedCommandsExist(t *testing.T) {
	tier.Long(t)
	binary := testbin.Bfsd(t)
	understands := func(args ...string) (string, bool) {
		out, err := exec.CommandContext(t.Context(), binary, append(args, "--help")...).CombinedOutput()
		namesFlag := strings.Contains(string(out), "needs a value") // which ends the line, without its value
		return string(out), err == nil || namesFlag
	}
	if _, ok := understands("status", "--no-such-flag"); ok {
		t.Fatal("bfsd accepts any flag together with --help, so this test finds nothing")
	}
	tried := map[string]bool{}
	for _, page := range pages(t) {
		for _, args := range documentedCommands(kit.Read(t, page)) {
			line := strings.Join(args, " ")
			if tried[line] {
				continue
			}
			tried[line] = true
			if out, ok := understands(args...); !ok {
				t.Errorf("%s has the command bfsd %s: %s", page, line, out)
			}
		}
	}
	if len(tried) < 50 {
		t.Errorf("found only %d commands", len(tried))
	}
}

// Documented commands put private keys outside the source tree, where nobody adds them to git.
func TestDocumentedCommandsKeepKeysOutOfTheSourceTree(t *testing.T) {
	compose := regexp.MustCompile(`(?m)^#   `).ReplaceAllString(kit.Read(t, deployDir+"container/compose.yaml"), "")
	texts := map[string]string{"container/compose.yaml": "```sh\n" + compose + "```\n"}
	for _, page := range pages(t) {
		texts[page] = kit.Read(t, page)
	}
	found := 0
	for name, text := range texts {
		for _, args := range documentedCommands(text) {
			at := slices.Index(args, "--dir")
			if at < 0 || at+1 == len(args) || (args[0] != "init" && args[0] != "up") {
				continue
			}
			found++
			if dir := args[at+1]; dir != "DIR" && !strings.HasPrefix(dir, "~/") && !strings.HasPrefix(dir, "/") {
				t.Errorf("%s puts keys into the source tree: bfsd %s", name, strings.Join(args, " "))
			}
		}
	}
	if found < 5 {
		t.Errorf("found only %d commands that make keys", found)
	}
}
