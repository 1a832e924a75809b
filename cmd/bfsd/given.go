package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/alecthomas/kong"
)

// givenFlags returns the flags that the command line or the environment has set, as --NAME=VALUE,
// except those with these names or their default values. With them, advice repeats a start.
func givenFlags(c *kong.Context, except ...string) (flags []string) {
	for _, flag := range c.Flags() {
		typed := slices.ContainsFunc(c.Path, func(p *kong.Path) bool { return p.Flag == flag })
		inherited := slices.ContainsFunc(flag.Envs, func(name string) bool { return os.Getenv(name) != "" })
		if slices.Contains(except, flag.Name) || (!typed && !inherited) {
			continue
		}
		value := fmt.Sprint(flag.Target.Interface())
		// bfsd up passes on every flag. A default matters only where it overrides the environment.
		isDefault := value == flag.Default || (flag.Default == "" && flag.Target.IsZero())
		if isDefault && !inherited {
			continue
		}
		if flag.PlaceHolder == "FILE" && value != "" {
			value, _ = filepath.Abs(value) // fails only without a working directory, where the file is not found either
		}
		flags = append(flags, "--"+flag.Name+"="+value)
	}
	return flags
}

// warnOfRepeats names repeated flags that select one thing to act on. They are not refused, because
// scripts may override a flag.
func warnOfRepeats(p *process, c *kong.Context) {
	for _, flag := range c.Flags() {
		uses := slices.DeleteFunc(slices.Clone(c.Path), func(p *kong.Path) bool { return p.Flag != flag })
		selects := slices.Contains([]string{"user", "export", "front-end", "id", "snapshot"}, flag.Name)
		if len(uses) > 1 && selects && !flag.IsSlice() {
			p.tell("WARNING: only the last --" + flag.Name + " counts; run the command once for each")
		}
	}
}
