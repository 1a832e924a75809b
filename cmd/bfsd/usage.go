package main

import (
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"strings"

	"github.com/alecthomas/kong"

	"bfsd/internal/base/terminal"
	"bfsd/internal/server"
)

const (
	wrongUsage   = "bfsd %s: %s\nRun bfsd %[1]s --help for its usage."
	healthAdvice = "bfsd status shows the replicas and the space in use, and bfsd doctor says what is wrong"
	listAdvice   = "bfsd status lists the replicas; see also bfsd gateway list, bfsd export-policy show, bfsd snapshot list and bfsd quota show"
	exportAdvice = "bfsd export-policy show lists the exported directories, and bfsd backup create --output FILE writes a backup of all files"
)

// otherWords answer what newcomers type, and what is no command.
var otherWords = map[string]string{
	"start":   "bfsd up runs a whole cluster on this machine, bfsd replica one replica, and bfsd gateway the NFS front end. Services of the guide start with systemctl start bfsd-gateway or bfsd-replica@I",
	"restart": "stop the process (Ctrl-C for bfsd up), and start it again. Services of the guide restart with systemctl restart bfsd-gateway or bfsd-replica@I",
	"stop":    "Ctrl-C stops bfsd up with all its processes, and SIGTERM any process of bfsd. Services of the guide stop with systemctl stop bfsd-gateway or bfsd-replica@I",
	"mount": "the system's own mount does that. bfsd up and bfsd gateway print its arguments once they are ready; by default, as root:\n  " +
		frontendFlags{Rpcbind: server.RpcbindOff}.mountCommand("127.0.0.1:12049", true) +
		"\nBy NFS version 3:\n  " +
		frontendFlags{Rpcbind: server.RpcbindOff, Frontend: server.FrontendLibrary}.mountCommand("127.0.0.1:12049", false),
	"umount":   "the system's own umount does that, as root: umount /mnt",
	"add":      "bfsd gateway add NAME lets another client host mount the files, and bfsd operator add NAME adds an operator",
	"remove":   "bfsd gateway remove NAME revokes a gateway, and bfsd operator remove NAME an operator",
	"health":   healthAdvice,
	"check":    healthAdvice,
	"info":     healthAdvice,
	"df":       healthAdvice,
	"list":     listAdvice,
	"ls":       listAdvice,
	"show":     listAdvice,
	"members":  listAdvice,
	"exports":  exportAdvice,
	"exportfs": exportAdvice,
	"logs":     "bfsd audit log shows who has changed files. Servers log to standard error; for services of the guide, run journalctl -u bfsd-gateway or -u bfsd-replica@I",
	"restore":  "bfsd snapshot restore NAME PATH brings files back in a running cluster, and bfsd backup restore FILE --dir DIR --hosts A,B,C,D makes a new cluster from a backup",
	"verify":   "bfsd backup verify FILE checks a backup",
	"watch":    "bfsd audit log --follow PATH prints changes of files as they happen, and bfsd status --watch follows the replicas",
}

// argumentFlags are the flags for what newcomers write as an argument, by command.
var argumentFlags = map[string]string{
	"up": "dir", "replica": "id", "status": "config", "wait": "id", "backup create": "output", "resize": "max-bytes", "fsck": "id",
}

// How kong refuses a command line.
var (
	missingValue       = regexp.MustCompile(`^(--[a-z-]+): expected .* value but got `) // nothing or another flag follows
	wrongValue         = regexp.MustCompile(`^(--[a-z-]+): (".*)`)                      // an error of package parse
	missingArgument    = regexp.MustCompile(`^expected "(<[a-z-]+>)`)
	unexpectedArgument = regexp.MustCompile(`^unexpected argument (.*?)(, did you mean .*)?$`)
	unknownFlag        = regexp.MustCompile(`^unknown flag (\S+?)(, did you mean .*)?$`)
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
	var parse *kong.ParseError
	if !errors.As(err, &parse) {
		return "bfsd: " + terminal.Message(err.Error())
	}
	name := commandName(parse.Context)
	unknown := unknownFlag.FindStringSubmatch(err.Error())
	if name == "" && unknown != nil {
		return fmt.Sprintf("bfsd: %s; the flags of a command come after its name, as in bfsd status --config FILE\nRun bfsd --help for all commands.",
			terminal.Message(explainFlag(unknown[1], parse.Context.Flags())))
	}
	if name == "" {
		return fmt.Sprintf("bfsd: %s\nRun bfsd --help for all commands.", terminal.Message(err.Error()))
	}
	return fmt.Sprintf(wrongUsage, name, terminal.Message(explainParse(name, parse)))
}

// explainParse says what is wrong with the arguments of a command.
func explainParse(name string, err *kong.ParseError) string {
	text, flags := err.Error(), map[string]*kong.Flag{}
	for _, f := range err.Context.Flags() {
		flags[f.Name] = f
	}
	if m := missingValue.FindStringSubmatch(text); m != nil {
		if f := flags[m[1][2:]]; f != nil {
			return fmt.Sprintf("%s needs a value: %[1]s %s", m[1], f.FormatPlaceHolder())
		}
		return m[1] + " needs a value"
	}
	if m := wrongValue.FindStringSubmatch(text); m != nil {
		return m[1] + " " + m[2]
	}
	if m := missingArgument.FindStringSubmatch(text); m != nil {
		words := []string{name}
		for _, p := range err.Context.Selected().Positional {
			words = append(words, "<"+p.Name+">")
			if "<"+p.Name+">" == m[1] {
				break
			}
		}
		return fmt.Sprintf("%s is missing: bfsd %s", m[1], strings.Join(words, " "))
	}
	if m := unexpectedArgument.FindStringSubmatch(text); m != nil {
		if advice := adviseOnArgument(name, m[1], err.Context.Selected(), flags); advice != "" {
			return fmt.Sprintf("unexpected argument %s; %s", m[1], advice)
		}
	}
	if m := unknownFlag.FindStringSubmatch(text); m != nil {
		return explainFlag(m[1], flagsAt(err.Context))
	}
	return text
}

// flagsAt returns the flags that may follow where parsing has stopped.
func flagsAt(c *kong.Context) []*kong.Flag {
	if group := c.Selected(); group != nil && group.DefaultCmd != nil {
		return append(c.Flags(), group.DefaultCmd.Flags...)
	}
	return c.Flags()
}

// explainFlag refuses an unknown flag. It drops kong's guess, which may be far off and may do harm.
func explainFlag(typed string, flags []*kong.Flag) string {
	text := "unknown flag " + typed
	meant := suggestFlag(typed, flags)
	if meant == nil {
		return text
	}
	text += "; perhaps you mean --" + meant.Name
	if meant.IsBool() {
		return text
	}
	return text + " " + meant.FormatPlaceHolder()
}

// archiveName matches what can only be meant as the file of a backup.
var archiveName = regexp.MustCompile(`(?i)\.(tar|t?gz|t?zst)$`)

// adviseOnArgument says what a user may mean by an argument that a command does not take; "" if it
// cannot tell. A guessed subcommand must not become a flag's value: the advice would then write a
// backup called list, or make a cluster called status.
func adviseOnArgument(name, word string, command *kong.Node, flags map[string]*kong.Flag) string {
	if command.Parent.DefaultCmd == command {
		command = command.Parent
	}
	var subcommands []string
	for _, child := range command.Children {
		subcommands = append(subcommands, child.Name)
	}
	meant := flags[argumentFlags[name]]
	switch {
	case len(subcommands) > 0:
		return "its commands are " + strings.Join(subcommands, ", ")
	case argumentFlags[name] == "output" && !archiveName.MatchString(word):
		return exportAdvice
	case flags["hosts"] != nil:
		return "lists have commas and no spaces, as in --hosts a,b,c,d"
	case meant == nil || meant.Set || word == "help":
		return ""
	case word == "status":
		return healthAdvice
	case otherWords[word] != "":
		return otherWords[word]
	case meant.Target.Kind() != reflect.String && !strings.ContainsAny(word, "0123456789"):
		return ""
	}
	return fmt.Sprintf("perhaps you mean bfsd %s --%s %s", name, meant.Name, terminal.Quote(word))
}
