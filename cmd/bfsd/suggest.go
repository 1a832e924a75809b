package main

import (
	"slices"
	"strings"

	"github.com/alecthomas/kong"
)

// safeToSuggest are the flags that only select or format. No other flag is ever suggested: a user
// who takes a wrong guess must not change or lose anything by that.
var safeToSuggest = strings.Fields(`
	help version log-level config key passphrase-file timeout trust
	json dry-run watch interval follow summary codes since until user depth by sort
	id dir front-end output hosts host port listen nfs status ssh-user
	workload runs scale phases seed seeds trace`)

// otherFlags are the flags that newcomers look for under other names. The first one that the
// command has is meant.
var otherFlags = map[string][]string{
	"port": {"nfs"}, "host": {"hosts", "nfs"}, "address": {"nfs"}, "listen": {"nfs"}, "size": {"max-bytes"},
	"dir": {"config", "output"}, "data": {"dir"}, "config": {"dir"}, "file": {"output"}, "format": {"json"},
	"watch": {"follow"}, "follow": {"watch"},
}

// suggestFlag returns the flag that a user has probably meant by an unknown one; nil if none or
// several are close.
func suggestFlag(typed string, flags []*kong.Flag) *kong.Flag {
	name, long := strings.CutPrefix(typed, "--")
	if !long { // a single letter is close to everything
		return nil
	}
	for _, other := range otherFlags[name] {
		i := slices.IndexFunc(flags, func(f *kong.Flag) bool { return f.Name == other && !f.Hidden })
		if i >= 0 {
			return flags[i]
		}
	}
	near := slices.DeleteFunc(slices.Clone(flags), func(f *kong.Flag) bool { return f.Hidden || !isNear(name, f.Name) })
	if len(near) != 1 || !slices.Contains(safeToSuggest, near[0].Name) {
		return nil
	}
	return near[0]
}

// isNear reports whether a word is the beginning of a name, or differs from it by one missing,
// extra or wrong letter, or by two swapped ones.
func isNear(word, name string) bool {
	const shortest = 3
	if len(word) < shortest {
		return false
	}
	for word != "" && name != "" && word[0] == name[0] {
		word, name = word[1:], name[1:]
	}
	if word == "" || name == "" {
		return len(word) <= 1
	}
	swapped := len(word) > 1 && string([]byte{word[1], word[0]})+word[2:] == name
	return swapped || word[1:] == name || word == name[1:] || word[1:] == name[1:]
}
