package main

import (
	"cmp"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"bfsd/internal/test/kit"
)

const (
	referencePage       = "../../docs/commands.md"
	regenerateReference = "UPDATE_GOLDEN=1 go test ./cmd/bfsd -run TestTheCommandReferenceIsCurrent"
)

func TestTheCommandReferenceIsCurrent(t *testing.T) {
	page := commandReference(rootCommand(t))
	if os.Getenv("UPDATE_GOLDEN") != "" {
		kit.Write(t, referencePage, page, 0o644)
	}
	if kit.Read(t, referencePage) != page {
		t.Errorf("docs/commands.md differs from the help. Regenerate it with\n\t%s", regenerateReference)
	}
}

// The default of --config is the first file that exists.
func TestTheCommandReferenceIsTheSameEverywhere(t *testing.T) {
	here := commandReference(rootCommand(t))
	t.Chdir(t.TempDir())
	kit.Write(t, "bfsd-cluster/cluster.toml", "", 0o644)
	t.Setenv("BFSD_CONFIG", "/elsewhere/cluster.toml")
	t.Setenv("BFSD_LOG_LEVEL", "DEBUG")
	if commandReference(rootCommand(t)) != here {
		t.Error("the page depends on the working directory or the environment")
	}
}

func TestHelpTextsBecomeMarkdown(t *testing.T) {
	for help, want := range map[string]string{
		"With --dry-run, read-only.":   "With `--dry-run`, read-only.",
		"<path>, *.tmp and a_b":        `\<path>, \*.tmp and a_b`,
		"See docs/locks.md.":           "See [locks.md](locks.md).",
		"Like this:\n\n  a --b\n    c": "Like this:\n\n```text\na --b\n  c\n```",
	} {
		if got := markdown(help); got != want {
			t.Errorf("%q becomes %q, want %q", help, got, want)
		}
	}
}

const referenceIntroduction = `<!-- Generated from the help texts in cmd/bfsd: ` + regenerateReference + ` -->
# Command reference

This page lists every command of bfsd with its arguments and flags. The program prints the same text when you add ´--help´ to a command, and [the Tab key can complete](guide.md#shell-completion) the names. All commands share one set of [exit codes](monitoring.md#exit-codes).

A command with arguments or required flags has a usage line. There, ´<name>´ is an argument, brackets mark optional parts, and ´...´ means that an argument may be repeated. Write a flag's value as ´--flag VALUE´ or ´--flag=VALUE´. A flag overrides its environment variable.
`

// flagGroup is a set of flags that the page describes once, in the words of one command. The
// section of a command only names those that it has in the same words.
type flagGroup struct {
	title   string
	command string
	flags   string // their names, separated by spaces
}

var flagGroups = []flagGroup{
	{"Common flags", "audit policy", "config key passphrase-file timeout propose json yes"},
	{"Front-end flags", "plain", "frontend read-timeout rpcbind manage-gids nfs4-acl tls tls-dir trust-local-users reserved-ports"},
	{"Size flags", "init", "max-bytes max-files"},
	{"New-key flags", "gateway add", "encrypt no-encrypt"},
	{"Verification flags", "backup verify", "trust no-trust drop-unsigned"},
	{"Membership flags", "member grow", "prepare despite port listen public encrypt"},
}

// reference writes docs/commands.md.
type reference struct {
	strings.Builder
	groupOf map[string]string // by a flag's list item, the title of the group that has it
}

func commandReference(root *kong.Node) string {
	commands := root.Leaves(true)
	r := &reference{groupOf: map[string]string{}}
	r.WriteString(strings.ReplaceAll(referenceIntroduction, "´", "`"))
	r.writeIndex(commands)
	r.writeSharedFlags(root)
	for _, command := range commands {
		r.writeCommand(command)
	}
	return r.String()
}

func (r *reference) paragraph(text string) {
	if text != "" {
		r.WriteString("\n" + text + "\n")
	}
}

func (r *reference) list(items []string) { r.paragraph(strings.Join(items, "\n")) }

func (r *reference) writeIndex(commands []*kong.Node) {
	var titles []string
	links := map[string][]string{}
	for _, command := range commands {
		title := command.ClosestGroup().Title
		if links[title] == nil {
			titles = append(titles, title)
		}
		name := commandWords(command)
		links[title] = append(links[title], headingLink(name, "bfsd "+name))
	}
	for _, title := range titles {
		r.paragraph("**" + title + "** " + strings.Join(links[title], ", ") + ".")
	}
}

func (r *reference) writeSharedFlags(root *kong.Node) {
	r.paragraph("## Shared flags")
	r.paragraph("Every command takes these flags:")
	var items []string
	for _, flag := range root.Flags {
		items = append(items, flagItem(flag))
	}
	r.list(items)
	r.paragraph("Several commands take each of the following flags. Their sections link here after \"Also\", unless the meaning differs.")
	flags := map[string]*kong.Flag{}
	for _, command := range root.Leaves(true) {
		for _, flag := range ownFlags(command) {
			flags[commandWords(command)+" --"+flag.Name] = flag
		}
	}
	for _, group := range flagGroups {
		r.writeFlagGroup(group, flags)
	}
}

// writeFlagGroup takes the flags of all commands, by names such as "gateway add --encrypt".
func (r *reference) writeFlagGroup(group flagGroup, flags map[string]*kong.Flag) {
	var items []string
	for name := range strings.FieldsSeq(group.flags) {
		flag := flags[group.command+" --"+name]
		if flag == nil {
			panic(fmt.Sprintf("flagGroups: bfsd %s has no --%s", group.command, name))
		}
		item := flagItem(flag)
		r.groupOf[item] = group.title
		items = append(items, item)
	}
	r.paragraph("### " + group.title)
	r.list(items)
}

func (r *reference) writeCommand(command *kong.Node) {
	name := commandWords(command)
	r.paragraph("## bfsd " + name)
	r.paragraph(markdown(command.Help) + otherSpellings(command))
	required := strings.TrimSuffix(strings.TrimPrefix(command.Summary(), command.Path()), " [flags]")
	if required != "" {
		r.paragraph("```text\nbfsd " + name + required + "\n```")
	}
	r.paragraph(markdown(command.Detail))
	var items []string
	for _, argument := range command.Positional {
		items = append(items, listItem("<"+argument.Name+">", markdown(argument.Help)))
	}
	named := map[string][]string{}
	for _, flag := range ownFlags(command) {
		item := flagItem(flag)
		if title := r.groupOf[item]; title != "" {
			named[title] = append(named[title], "`--"+flag.Name+"`")
		} else {
			items = append(items, item)
		}
	}
	r.list(items)
	r.paragraph(sharedFlagsLine(named))
}

// sharedFlagsLine takes the names of a command's shared flags, by the title of their group. A title
// stands for a long group that the command has whole.
func sharedFlagsLine(named map[string][]string) string {
	const long = 4
	var links []string
	for _, group := range flagGroups {
		names := named[group.title]
		isWhole := len(names) == len(strings.Fields(group.flags))
		if isWhole && len(names) >= long {
			names = []string{"all " + strings.ToLower(group.title)}
		}
		if len(names) > 0 {
			links = append(links, headingLink(strings.Join(names, ", "), group.title))
		}
	}
	if len(links) == 0 {
		return ""
	}
	return "Also: " + strings.Join(links, ", ") + "."
}

// otherSpellings returns the sentences that follow a command's purpose.
func otherSpellings(command *kong.Node) (text string) {
	if command.Parent.DefaultCmd == command {
		text += " You may leave out the word `" + command.Name + "`."
	}
	for _, alias := range command.Aliases {
		text += " Alias: `" + alias + "`."
	}
	return text
}

func headingLink(text, heading string) string {
	return "[" + text + "](#" + strings.ToLower(strings.ReplaceAll(heading, " ", "-")) + ")"
}

// commandWords returns the words that select a command.
func commandWords(command *kong.Node) string {
	if command.Parent.Parent == nil {
		return command.Name
	}
	return commandWords(command.Parent) + " " + command.Name
}

// ownFlags returns the visible flags of a command and its group, without those of all commands.
func ownFlags(command *kong.Node) (flags []*kong.Flag) {
	for node := command; node.Parent != nil; node = node.Parent {
		flags = slices.Concat(node.Flags, flags)
	}
	return slices.DeleteFunc(flags, func(flag *kong.Flag) bool { return flag.Hidden })
}

func flagItem(flag *kong.Flag) string {
	name := "--" + flag.Name
	if flag.Short != 0 {
		name = "-" + string(flag.Short) + ", " + name
	}
	if flag.Tag.Negatable != "" {
		name += ", --no-" + flag.Name
	}
	if !flag.IsBool() {
		choices := strings.ReplaceAll(strings.TrimSuffix(flag.Enum, ","), ",", "|")
		name += "=" + cmp.Or(choices, flag.FormatPlaceHolder())
	}
	meaning := markdown(flag.Help)
	help := strings.ReplaceAll(flag.Help, ",", "") // numbers have separators there
	statesDefault := strings.Contains(strings.ToLower(help), "default") || strings.Contains(help, "("+flag.Default+")")
	if flag.Default != "" && !statesDefault {
		meaning += " Default: `" + flag.Default + "`."
	}
	for _, env := range flag.Envs {
		meaning += " Environment: `" + env + "`."
	}
	return listItem(name, meaning)
}

func listItem(name, meaning string) string {
	return "- `" + name + "`: " + strings.ReplaceAll(meaning, "\n", " ")
}

var (
	flagInProse = regexp.MustCompile(`(^|[\s(])(--[a-z][a-z0-9-]*)`)
	pageInProse = regexp.MustCompile(`\bdocs/([a-z-]+\.md(?:#[a-z-]+)?)`)
)

// markdown converts a help text, in which indented lines are examples.
func markdown(help string) string {
	var blocks []string
	for block := range strings.SplitSeq(strings.Trim(help, "\n"), "\n\n") {
		indent := block[:len(block)-len(strings.TrimLeft(block, " \t"))]
		if indent != "" {
			blocks = append(blocks, "```text"+strings.ReplaceAll("\n"+block, "\n"+indent, "\n")+"\n```")
			continue
		}
		block = strings.NewReplacer("<", `\<`, "*", `\*`, `\`, `\\`).Replace(block)
		block = flagInProse.ReplaceAllString(block, "$1`$2`")
		blocks = append(blocks, pageInProse.ReplaceAllString(block, "[$1]($1)"))
	}
	return strings.Join(blocks, "\n\n")
}
