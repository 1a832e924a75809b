package main

import (
	"cmp"
	"slices"
	"strings"

	"github.com/alecthomas/kong"
)

// localPaths has the placeholders of flags, and the names of arguments, that stand for a path on this
// machine. A PATH is one in the cluster.
var localPaths = map[string]string{
	"FILE": offerFiles, "ARCHIVE": offerFiles, "COPY": offerFiles,
	"DIR": offerDirectories, "SOURCE": offerDirectories,
}

// complete returns what can complete the last of a command line's words, which may be empty.
func complete(root *kong.Node, words []string) offer {
	typed, current := words[:len(words)-1], words[len(words)-1]
	afterHelp := len(typed) > 0 && typed[0] == "help"
	if afterHelp {
		typed = typed[1:]
	}
	at := linePosition{command: root}
	for _, word := range typed {
		at.advance(word)
	}
	switch {
	case at.lost:
		return offer{kind: offerWords}
	case afterHelp:
		return offerMatching(at.subcommands(), current)
	}
	return at.offer(current)
}

// linePosition is what the words so far say about the next one. kong's parser cannot tell, because
// it refuses an unfinished line.
type linePosition struct {
	command    *kong.Node
	arguments  int        // how many the command has been given
	pending    *kong.Flag // the flag whose value comes next, or nil
	flagsEnded bool       // by --
	lost       bool       // a word that must name a command does not
}

func (at *linePosition) advance(word string) {
	switch {
	case at.pending != nil:
		at.pending = nil
	case word == "--":
		at.flagsEnded = true
	case word != "-" && at.isFlag(word):
		at.advanceByFlag(word)
	default:
		at.advanceByName(word)
	}
}

func (at *linePosition) advanceByFlag(word string) {
	name, _, hasValue := strings.Cut(word, "=")
	flag := at.findFlag(name)
	if flag == nil {
		return
	}
	if !hasValue && !flag.IsBool() {
		at.pending = flag
	}
	if byDefault := at.command.DefaultCmd; byDefault != nil && slices.Contains(byDefault.Flags, flag) {
		at.command = byDefault
	}
}

// advanceByName takes a subcommand, also by an alias, or an argument.
func (at *linePosition) advanceByName(word string) {
	for _, child := range at.command.Children {
		if child.Name == word || slices.Contains(child.Aliases, word) {
			at.command = child
			return
		}
	}
	at.command = cmp.Or(at.command.DefaultCmd, at.command)
	at.arguments++
	if len(at.command.Children) > 0 {
		at.lost = true
	}
}

func (at *linePosition) isFlag(word string) bool {
	return !at.flagsEnded && strings.HasPrefix(word, "-")
}

// flags returns those of the command, of its default subcommand, and of the commands above it.
func (at *linePosition) flags() (flags []*kong.Flag) {
	for node := cmp.Or(at.command.DefaultCmd, at.command); node != nil; node = node.Parent {
		flags = append(flags, node.Flags...)
	}
	return flags
}

// findFlag returns the flag with a long or short name, given with its dashes; or nil.
func (at *linePosition) findFlag(name string) *kong.Flag {
	for _, flag := range at.flags() {
		if name == "--"+flag.Name || name == "-"+string(flag.Short) {
			return flag
		}
	}
	return nil
}

func (at *linePosition) offer(current string) offer {
	if at.pending != nil {
		return offerValue(at.pending.Value, current)
	}
	if at.isFlag(current) {
		return at.offerFlag(current)
	}
	if len(at.command.Children) > 0 {
		return offerMatching(at.subcommands(), current)
	}
	for i, argument := range at.command.Positional {
		if i == at.arguments || argument.IsSlice() {
			return offerValue(argument, current)
		}
	}
	if at.flagsEnded {
		return offer{kind: offerWords}
	}
	return at.offerFlag(current) // nothing else can follow
}

// offerFlag completes a flag's name, or the value in --flag=value.
func (at *linePosition) offerFlag(current string) offer {
	name, value, hasValue := strings.Cut(current, "=")
	if flag := at.findFlag(name); hasValue && flag != nil {
		o := offerValue(flag.Value, value)
		o.prefix = name + "="
		return o
	}
	var all []candidate
	for _, flag := range at.flags() {
		if !flag.Hidden {
			all = append(all, candidate{"--" + flag.Name, flag.Help})
		}
		if flag.Tag.Negatable != "" {
			all = append(all, candidate{"--no-" + flag.Name, flag.Help})
		}
	}
	return offerMatching(all, current)
}

func (at *linePosition) subcommands() (all []candidate) {
	for _, child := range at.command.Children {
		if !child.Hidden {
			all = append(all, candidate{child.Name, child.Help})
		}
	}
	return all
}

// offerValue completes an argument, or the value of a flag.
func offerValue(value *kong.Value, current string) offer {
	placeholder := cmp.Or(value.Tag.PlaceHolder, strings.ToUpper(value.Name))
	var choices []string
	switch {
	case value.Enum != "":
		choices = value.EnumSlice()
	case strings.Contains(placeholder, "|"): // kong's enums need a default
		choices = strings.Split(placeholder, "|")
	case value.Name == "log-level": // no enum, since it also takes other spellings
		choices = []string{"DEBUG", "INFO", "WARN", "ERROR"}
	case localPaths[placeholder] != "" && !value.IsBool():
		return offer{kind: localPaths[placeholder]}
	}
	var all []candidate
	for _, choice := range choices {
		all = append(all, candidate{word: choice})
	}
	return offerMatching(all, current)
}

func offerMatching(all []candidate, current string) offer {
	differs := func(c candidate) bool { return !strings.HasPrefix(c.word, current) }
	return offer{kind: offerWords, words: slices.DeleteFunc(all, differs)}
}
