package main

import (
	"embed"
	"fmt"
	"strings"

	"github.com/alecthomas/kong"
)

//go:embed completion
var completionScripts embed.FS

type completionCmd struct {
	Shell string `arg:"" enum:"bash,zsh,fish" help:"The shell: bash, zsh or fish."`
	// The scripts pass each word after the program's name, up to the cursor.
	Words []string `name:"word" hidden:"" sep:"none" placeholder:"WORD" help:"Print what completes the last of these words, instead of the script."`
}

func (completionCmd) Help() string {
	return `The Debian package installs the script for all three shells. Otherwise, add one line to your shell's startup file:

    source <(bfsd completion bash)   # ~/.bashrc
    source <(bfsd completion zsh)    # ~/.zshrc, after compinit
    bfsd completion fish | source    # ~/.config/fish/config.fish`
}

func (c completionCmd) Run(p *process, parsed *kong.Context) error {
	if len(c.Words) > 0 {
		_, err := fmt.Fprint(p.stdout, complete(parsed.Model.Node, c.Words))
		return err
	}
	script, err := completionScripts.ReadFile("completion/bfsd." + c.Shell)
	if err != nil {
		return err
	}
	_, err = p.stdout.Write(script)
	return err
}

// The kinds of offers. The shell itself lists paths, so it also quotes them.
const (
	offerWords       = "words"
	offerFiles       = "files"
	offerDirectories = "directories"
)

// offer is what can complete a word.
type offer struct {
	kind   string
	prefix string      // "--flag=" if the word is a flag with its value; the rest is completed
	words  []candidate // for offerWords
}

type candidate struct{ word, help string }

// String is the format that the scripts read: a line with the kind and the prefix, then one for each
// word and its help. Tabs separate the fields. A script that a user has saved reads it after an
// upgrade, too, so it must not change.
func (o offer) String() string {
	var text strings.Builder
	fmt.Fprintf(&text, "%s\t%s\n", o.kind, o.prefix)
	for _, c := range o.words {
		firstSentence, _, _ := strings.Cut(c.help, ". ")
		fmt.Fprintln(&text, strings.TrimRight(c.word+"\t"+firstSentence, ".\t"))
	}
	return text.String()
}
