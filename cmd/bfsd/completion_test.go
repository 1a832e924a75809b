package main

import (
	"io"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"bfsd/internal/test/kit"
)

// rootCommand returns the tree of all commands.
func rootCommand(t *testing.T) *kong.Node {
	t.Helper()
	c, _ := parseCommand([]string{"version"}, io.Discard, t.Output())
	if c == nil {
		t.Fatal("bfsd version is refused")
	}
	return c.Model.Node
}

// offered returns the words that complete a line, or the kind of path.
func offered(root *kong.Node, line string) (words []string) {
	o := complete(root, strings.Split(line, " "))
	if o.kind != offerWords {
		return []string{"<" + o.kind + ">"}
	}
	for _, c := range o.words {
		words = append(words, o.prefix+c.word)
	}
	return words
}

func TestCompletionFollowsTheLine(t *testing.T) {
	root := rootCommand(t)
	for line, want := range map[string]string{
		"sna":                             "snapshot",
		"snapshot d":                      "diff delete directory",
		"--log-level INFO snapshot res":   "restore",
		"snapshot show --j":               "--json", // an alias of list
		"snapshot sho":                    "",
		"nonsense ":                       "",
		"nonsense sna":                    "",
		"help sna":                        "snapshot",
		"help snapshot res":               "restore",
		"help status ":                    "",
		"gateway --n":                     "--nfs --netns --nfs4-acl --no-reserved-ports",
		"gateway ru":                      "run",
		"gateway --netns x ru":            "",
		"gateway --netns list --rpcbind ": "off serve register",
		"gateway list --n":                "",
		"init --c":                        "", // its help mentions --config
		"fsck --ch":                       "",
		"gateway --status --rpc":          "", // the flag's value
		"completion bash --w":             "", // hidden
		"completion ":                     "bash zsh fish",
		"completion bash ":                "--help --version --log-level",
		"completion -- -":                 "",
		"du --by=":                        "--by=path --by=user",
		"du --json --by u":                "user",
		"du --nonsense=":                  "",
		"du /":                            "", // a path in the cluster
		"up --durability ":                "memory os disk",
		"up --log-level=D":                "--log-level=DEBUG",
		"up --dir ":                       "<directories>",
		"quota set --dir ":                "",
		"status --config=a":               "<files>",
		"backup create -o ":               "<files>",
		"backup restore ":                 "<files>",
		"export-policy set -- -":          "<files>",
		"put ":                            "<directories>",
		"put --key k here ":               "",
		"bench a b ":                      "<directories>",
		"rescue begin a ":                 "<files>",
	} {
		if got := offered(root, line); !sameWords(got, strings.Fields(want)) {
			t.Errorf("bfsd %q is completed with %q, want %q", line, got, want)
		}
	}
}

func sameWords(a, b []string) bool {
	return slices.Equal(slices.Sorted(slices.Values(a)), slices.Sorted(slices.Values(b)))
}

func TestCompletionOffersEveryVisibleNameAndNoOther(t *testing.T) {
	root := rootCommand(t)
	var check func(node *kong.Node, line string)
	check = func(node *kong.Node, line string) {
		var commands []string
		for _, child := range node.Children {
			if !child.Hidden {
				commands = append(commands, child.Name)
			}
			check(child, line+child.Name+" ")
		}
		if got := offered(root, "help "+line); !slices.Equal(got, commands) {
			t.Errorf("bfsd help %sis completed with %q, want %q", line, got, commands)
		}
		flags := offered(root, line+"-")
		for _, flag := range node.Flags {
			if slices.Contains(flags, "--"+flag.Name) == flag.Hidden {
				t.Errorf("bfsd %s- is completed with %q, but --%s has hidden=%v", line, flags, flag.Name, flag.Hidden)
			}
			if flag.Tag.Type == "path" && offerValue(flag.Value, "").kind == offerWords {
				t.Errorf("bfsd %s--%s takes a local path, but localPaths lacks its placeholder", line, flag.Name)
			}
		}
	}
	check(root, "")
}

// Users may have saved a script, which then reads the output of later releases.
func TestCompletionOnlyPrintsItsAnswer(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	for line, want := range map[string]string{
		"up --dir new --durability=m": "words\t--durability=\nmemory\n",
		"init --dir ":                 "directories\t\n",
		"--he":                        "words\t\n--help\tShow context-sensitive help\n",
	} {
		args := []string{"completion", "bash"}
		for word := range strings.SplitSeq(line, " ") {
			args = append(args, "--word="+word)
		}
		if got := cliOK(t, args...); got != want {
			t.Errorf("bfsd %q is answered with %q, want %q", line, got, want)
		}
	}
	made, err := os.ReadDir(dir)
	kit.Must(t, err)
	if len(made) > 0 {
		t.Errorf("completion has made %v", made)
	}
}
