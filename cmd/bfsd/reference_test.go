package main

import (
	"cmp"
	"fmt"
	"maps"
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

This page lists every command of bfsd with its arguments and flags. The program prints the same text when you add ´--help´ to a command, and [the Tab key can complete](guide.md#shell-completion) the names.

In a usage line, ´<name>´ is an argument, brackets mark optional parts, and ´...´ means that an argument may be repeated. Write a flag's value as ´--flag VALUE´ or ´--flag=VALUE´. A flag overrides its environment variable.
`

// reference writes docs/commands.md.
type reference struct {
	strings.Builder
	shared map[string]string // by flag name, the row that "Shared flags" has
}

func commandReference(root *kong.Node) string {
	commands := root.Leaves(true)
	r := &reference{shared: sharedFlagRows(commands)}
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

// table writes nothing if there are no rows.
func (r *reference) table(left, right string, rows []string) {
	if len(rows) > 0 {
		r.paragraph(tableRow(left, right) + "\n|---|---|\n" + strings.Join(rows, "\n"))
	}
}

func (r *reference) writeIndex(commands []*kong.Node) {
	var groups []string
	rows := map[string][]string{}
	for _, command := range commands {
		group := strings.TrimSuffix(command.ClosestGroup().Title, ":")
		if rows[group] == nil {
			groups = append(groups, group)
		}
		name := commandWords(command)
		link := fmt.Sprintf("[%s](#bfsd-%s)", name, strings.ReplaceAll(name, " ", "-"))
		rows[group] = append(rows[group], tableRow(link, markdown(command.Help)))
	}
	for _, group := range groups {
		r.paragraph("**" + group + "**")
		r.table("command", "purpose", rows[group])
	}
}

func (r *reference) writeSharedFlags(root *kong.Node) {
	r.paragraph("## Shared flags")
	r.paragraph("Every command takes these flags:")
	var rows []string
	for _, flag := range root.Flags {
		rows = append(rows, flagRow(flag))
	}
	r.table("flag", "meaning", rows)
	r.paragraph("Many commands take the following ones. Their sections only name them, unless the meaning differs.")
	r.table("flag", "meaning", slices.Sorted(maps.Values(r.shared)))
}

// sharedFlagRows returns, by name, the most common description of each flag that many commands have alike.
func sharedFlagRows(commands []*kong.Node) map[string]string {
	const many = 6
	shared, uses := map[string]string{}, map[string]int{}
	for _, command := range commands {
		for _, flag := range ownFlags(command) {
			row := flagRow(flag)
			uses[row]++
			if uses[row] >= many && uses[row] > uses[shared[flag.Name]] {
				shared[flag.Name] = row
			}
		}
	}
	return shared
}

func (r *reference) writeCommand(command *kong.Node) {
	name := commandWords(command)
	r.paragraph("## bfsd " + name)
	r.paragraph(markdown(command.Help))
	r.paragraph("```text\nbfsd " + name + strings.TrimPrefix(command.Summary(), command.Path()) + "\n```")
	r.paragraph(markdown(command.Detail))
	if command.Parent.DefaultCmd == command {
		r.paragraph("You may leave out the word `" + command.Name + "`.")
	}
	for _, alias := range command.Aliases {
		r.paragraph("`bfsd " + strings.TrimSuffix(name, command.Name) + alias + "` does the same.")
	}
	var rows, shared []string
	for _, argument := range command.Positional {
		rows = append(rows, tableRow("`<"+argument.Name+">`", markdown(argument.Help)))
	}
	r.table("argument", "meaning", rows)
	rows = nil
	for _, flag := range ownFlags(command) {
		if row := flagRow(flag); row == r.shared[flag.Name] {
			shared = append(shared, "`--"+flag.Name+"`")
		} else {
			rows = append(rows, row)
		}
	}
	r.table("flag", "meaning", rows)
	if len(shared) > 0 {
		r.paragraph("[Shared flags](#shared-flags): " + strings.Join(shared, ", ") + ".")
	}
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

func flagRow(flag *kong.Flag) string {
	name := "--" + flag.Name
	if flag.Short != 0 {
		name = "-" + string(flag.Short) + ", " + name
	}
	if flag.Tag.Negatable != "" {
		name += ", --no-" + flag.Name
	}
	if !flag.IsBool() {
		name += "=" + cmp.Or(strings.ReplaceAll(flag.Enum, ",", "|"), flag.FormatPlaceHolder())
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
	return tableRow("`"+name+"`", meaning)
}

func tableRow(left, right string) string {
	cell := strings.NewReplacer("|", `\|`, "\n", " ")
	return "| " + cell.Replace(left) + " | " + cell.Replace(right) + " |"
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
