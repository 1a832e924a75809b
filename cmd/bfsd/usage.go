package main

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"bfsd/internal/terminal"
)

// otherWords answer what newcomers type, and what is no command.
var otherWords = map[string]string{
	"start":   "bfsd up runs a whole cluster on this machine, bfsd replica one replica, and bfsd gateway the NFS front end. Services of the guide start with systemctl start bfsd-gateway or bfsd-replica@I",
	"restart": "stop the process (Ctrl-C for bfsd up), and start it again. Services of the guide restart with systemctl restart bfsd-gateway or bfsd-replica@I",
	"stop":    "Ctrl-C stops bfsd up with all its processes, and SIGTERM any process of bfsd. Services of the guide stop with systemctl stop bfsd-gateway or bfsd-replica@I",
	"mount": "the system's own mount does that. bfsd up and bfsd gateway print its arguments once they are ready; by default, as root:\n  " +
		frontendFlags{Rpcbind: rpcbindOff}.mountCommand("127.0.0.1:12049", true) +
		"\nWhile a cluster is being upgraded from 0.2, it refuses that, and serves NFS version 3 alone:\n  " +
		frontendFlags{Rpcbind: rpcbindOff, Frontend: frontendLibrary}.mountCommand("127.0.0.1:12049", false),
	"umount":  "the system's own umount does that, as root: umount /mnt",
	"add":     "bfsd gateway add NAME lets another machine mount the files",
	"remove":  "bfsd gateway remove NAME refuses a gateway, backup or operator",
	"backup":  "bfsd export --output FILE writes a backup",
	"restore": "bfsd import FILE --dir DIR --hosts A,B,C,D makes a new cluster of a backup",
}

// argumentFlags are the flags for what newcomers write as an argument, by command.
var argumentFlags = map[string]string{
	"up": "dir", "replica": "id", "status": "config", "wait": "id", "export": "output", "key replace": "member", "key make": "member", "resize": "max-bytes", "fsck": "id",
}

// otherFlags are the flags that newcomers look for under other names. The first one that the command has is meant.
var otherFlags = map[string][]string{
	"--port": {"nfs"}, "--host": {"hosts", "nfs"}, "--address": {"nfs"}, "--listen": {"nfs"}, "--size": {"max-bytes"}, "--dir": {"config", "out"}, "--data": {"dir"}, "--config": {"dir"}, "--id": {"member"}, "--file": {"output", "out"},
}

// How kong refuses a command line.
var (
	missingValue       = regexp.MustCompile(`^(--[a-z-]+): expected .* value but got `) // nothing or another flag follows
	wrongValue         = regexp.MustCompile(`^(--[a-z-]+): expected (?:a valid \d+ bit u?int|(duration)) but got ("[^"]*")`)
	missingArgument    = regexp.MustCompile(`^expected "(<[a-z]+>)`)
	unexpectedArgument = regexp.MustCompile(`^unexpected argument (.*)$`)
	unknownFlag        = regexp.MustCompile(`^unknown flag (--[a-z-]+)$`)
)

// commandName is the name of the command that a command line selects, without those that it selects by default; "" for none.
func commandName(c *kong.Context) string {
	var names []string
	for _, p := range c.Path {
		if p.Command != nil && p.Command.Parent.DefaultCmd != p.Command {
			names = append(names, p.Command.Name)
		}
	}
	return strings.Join(names, " ")
}

// explainUsage says what is wrong with a command line, in words for people who do not know kong, and which help to read.
func explainUsage(args []string, err error) string {
	if len(args) > 0 && otherWords[args[0]] != "" {
		return fmt.Sprintf("bfsd: there is no command %s: %s\nRun bfsd --help for all commands.", args[0], otherWords[args[0]])
	}
	var empty *emptyError
	if errors.As(err, &empty) {
		return fmt.Sprintf("bfsd %s: %v\nRun bfsd %[1]s --help for its usage.", empty.command, empty)
	}
	var parse *kong.ParseError
	if !errors.As(err, &parse) {
		return "bfsd: " + terminal.Visible(err.Error())
	}
	name := commandName(parse.Context)
	if name == "" && unknownFlag.MatchString(err.Error()) {
		return fmt.Sprintf("bfsd: %s; the flags of a command come after its name, as in bfsd status --config FILE\nRun bfsd --help for all commands.", terminal.Visible(err.Error()))
	}
	if name == "" {
		return fmt.Sprintf("bfsd: %s\nRun bfsd --help for all commands.", terminal.Visible(err.Error()))
	}
	return fmt.Sprintf("bfsd %s: %s\nRun bfsd %[1]s --help for its usage.", name, terminal.Visible(explainParse(name, parse)))
}

// explainParse says what is wrong with the arguments of a command.
func explainParse(name string, err *kong.ParseError) string {
	text, flags := err.Error(), err.Context.Flags()
	flag := func(name string) *kong.Flag {
		if i := slices.IndexFunc(flags, func(f *kong.Flag) bool { return f.Name == name }); i >= 0 {
			return flags[i]
		}
		return nil
	}
	if m := missingValue.FindStringSubmatch(text); m != nil {
		if f := flag(m[1][2:]); f != nil {
			return fmt.Sprintf("%s needs a value: %[1]s %s", m[1], f.FormatPlaceHolder())
		}
		return m[1] + " needs a value"
	}
	if m := wrongValue.FindStringSubmatch(text); m != nil {
		if m[2] != "" {
			return fmt.Sprintf("%s %s is not a duration: write 30s, 5m or 1h", m[1], m[3])
		}
		return fmt.Sprintf("%s %s is not a whole number, or too large", m[1], m[3])
	}
	if m := missingArgument.FindStringSubmatch(text); m != nil {
		return fmt.Sprintf("%s is missing: bfsd %s %[1]s", m[1], name)
	}
	if m := unexpectedArgument.FindStringSubmatch(text); m != nil && argumentFlags[name] != "" && !flag(argumentFlags[name]).Set {
		return fmt.Sprintf("unexpected argument %s; perhaps you mean bfsd %s --%s %s", m[1], name, argumentFlags[name], terminal.Quote(m[1]))
	} else if m != nil && flag("hosts") != nil {
		return fmt.Sprintf("unexpected argument %s; lists have commas and no spaces, as in --hosts a,b,c,d", m[1])
	}
	if m := unknownFlag.FindStringSubmatch(text); m != nil {
		for _, other := range otherFlags[m[1]] {
			if f := flag(other); f != nil {
				return fmt.Sprintf("unknown flag %s; perhaps you mean --%s %s", m[1], other, f.FormatPlaceHolder())
			}
		}
	}
	return text
}
