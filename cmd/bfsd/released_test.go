package main

import (
	"archive/tar"
	"cmp"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"
	"github.com/klauspost/compress/zstd"

	"bfsd/internal/test/kit"
	"bfsd/internal/test/releases"
	"bfsd/internal/test/tier"
)

// releasedChoices has the values of each flag that takes one of a few words. The help names them
// only in prose, so a new release's values are added here.
var releasedChoices = map[string][]string{
	"--by":         {"path", "user"},
	"--compiler":   {"auto", "tcc", "gcc", "cc", "go"},
	"--durability": {"memory", "os", "disk"},
	"--frontend":   {"bfsd", "go-nfs"},
	"--log-level":  {"DEBUG", "INFO", "WARN", "ERROR"},
	"--nfs4-acl":   {"auto", "on", "off"},
	"--rpcbind":    {"off", "serve", "register"},
	"--service":    {"fs", "kv", "snapshots"},
	"--sort":       {"bytes", "files"},
	"--squash":     {"none", "root", "all"},
	"--tls":        {"auto", "on", "required", "off"},
	"--workload":   {"andrew", "postmark", "sequential", "cp", "everyday"},
}

// sampleValues has a value for each placeholder that stands for more than any text.
var sampleValues = map[string]string{
	"N": "4", "F": "1", "I": "2", "S": "7", "ID": "3", "PORT": "12050", "SIZE": "3GiB", "BYTES": "3145728", "TIME": "90s", "D": "90s",
	"<shell>": "bash",

	"KEY": "bfsd-public-1:J9QMo_dPKaWb-iv3h2EthoiJuKif8KFm9YOAYcLjMZPIFS0JAS_kFnqUzDDcGHBu97Tzlc0xeonCIZ_UfFXwRRcupxs",
}

// requiredSince has the flags whose defaults gave rights that nobody had named. The changelog has each.
var requiredSince = map[string][]string{"machine add": {"--export=/"}}

// removedSince has the flags that are gone. The changelog has each.
var removedSince = map[string][]string{"deploy": {"--drop"}}

var (
	usageInHelp = regexp.MustCompile(`^((?: [a-z][a-z-]*)*)(?: \(([a-z,]+)\))?((?: --\S+)*)(.*)`)
	flagInHelp  = regexp.MustCompile(`(?m)^(?:  (-\w), | {6})(--[\w-]+)(?:=(\S+))?.*(?:\n {8}.*)*`)
	envInHelp   = regexp.MustCompile(`\(\$(\w+)\)`)
)

// releasedFlag is a flag as the help of a release lists it.
type releasedFlag struct {
	long, short string // with their dashes
	placeholder string // "" for a switch
	env         string
}

// values returns values that the flag took. A switch has none.
func (f releasedFlag) values() []string {
	if choices := releasedChoices[f.long]; choices != nil {
		return choices
	}
	if f.placeholder == "" {
		return nil
	}
	value, isList := strings.CutSuffix(f.placeholder, ",...")
	if sample, ok := sampleValues[value]; ok {
		value = sample
	}
	if isList {
		value += "," + value
	}
	return []string{value} // also a default that stands in place of a placeholder
}

// releasedCommand is a page of the help of a release.
type releasedCommand struct {
	names    [][]string // the command's words, also with each alias
	required []string   // flags, as --NAME=VALUE. The usage lists alternatives in the same way
	shortest []string   // the fewest arguments
	longest  []string   // all arguments, and a repeatable one twice
	flags    []releasedFlag
}

func parseHelpPage(page string) (c releasedCommand) {
	usage := usageInHelp.FindStringSubmatch(page)
	name := strings.Fields(usage[1])
	c.names = [][]string{name}
	for alias := range strings.FieldsFuncSeq(usage[2], func(r rune) bool { return r == ',' }) {
		c.names = append(c.names, append(slices.Clone(name[:len(name)-1]), alias))
	}
	for flag := range strings.FieldsSeq(usage[3]) {
		long, placeholder, _ := strings.Cut(flag, "=")
		c.required = append(c.required, long+"="+releasedFlag{placeholder: placeholder}.values()[0])
	}
	c.required = append(c.required, requiredSince[strings.Join(name, " ")]...)
	for argument := range strings.FieldsSeq(strings.TrimSuffix(usage[4], "[flags]")) {
		value := cmp.Or(sampleValues[argument], "1")
		if strings.HasPrefix(argument, "<") {
			c.shortest = append(c.shortest, value)
		}
		c.longest = append(c.longest, value)
	}
	for _, m := range flagInHelp.FindAllStringSubmatch(page, -1) {
		flag := releasedFlag{short: m[1], long: m[2], placeholder: strings.Trim(m[3], `"`)}
		if env := envInHelp.FindStringSubmatch(m[0]); env != nil {
			flag.env = env[1]
		}
		c.flags = append(c.flags, flag)
	}
	return c
}

// releasedHelp returns the help of each command of a release, from the words after "Usage: bfsd".
func releasedHelp(t *testing.T, commit string) []string {
	t.Helper()
	file, err := os.Open("../../internal/test/e2e/testdata/released/" + commit + ".tar.zst")
	kit.Must(t, err)
	defer file.Close()
	plain, err := zstd.NewReader(file, zstd.WithDecoderConcurrency(1))
	kit.Must(t, err)
	defer plain.Close()
	for entries := tar.NewReader(plain); ; {
		header, err := entries.Next()
		kit.Must(t, err)
		if header.Name == "cli-help.txt" {
			help, err := io.ReadAll(entries)
			kit.Must(t, err)
			return strings.Split(string(help), "Usage: bfsd")[2:] // the first page lists the commands
		}
	}
}

// parsedLine is what today's parser makes of a command line.
type parsedLine struct {
	refusal string     // "" if the line is accepted
	last    *kong.Flag // the last flag that it sets
}

func parseLine(args []string) (line parsedLine) {
	var stderr strings.Builder
	c, code := parseCommand(args, io.Discard, &stderr)
	if code != 0 {
		line.refusal = "bfsd " + strings.Join(args, " ") + "\n" + stderr.String()
	}
	if c != nil {
		for _, step := range c.Path {
			if step.Flag != nil && !step.Resolved {
				line.last = step.Flag
			}
		}
	}
	return line
}

// parseWith parses a command with more arguments, after all flags that its usage requires. If those
// exclude each other or the arguments, it takes one of them, or none.
func parseWith(name, required []string, more ...string) parsedLine {
	line := parseLine(slices.Concat(name, required, more))
	for i := 0; i <= len(required) && strings.Contains(line.refusal, "can't be used together"); i++ {
		line = parseLine(slices.Concat(name, required[i:min(i+1, len(required))], more))
	}
	return line
}

// Users' scripts have the command lines that the help of the last release shows.
func TestTheCommandLinesOfTheLastReleaseAreAccepted(t *testing.T) {
	tier.Long(t)
	pages := releasedHelp(t, releases.Last())
	if len(pages) < 15 {
		t.Fatalf("cli-help.txt has only %d commands", len(pages))
	}
	for _, page := range pages {
		checkReleasedCommand(t, parseHelpPage(page))
	}
}

func checkReleasedCommand(t *testing.T, c releasedCommand) {
	t.Helper()
	for _, name := range c.names {
		for _, arguments := range [][]string{c.shortest, c.longest} {
			if line := parseWith(name, c.required, arguments...); line.refusal != "" {
				t.Error(line.refusal)
			}
		}
	}
	if len(c.flags) < 3 {
		t.Errorf("the help of %v has only the flags %v", c.names[0], c.flags)
	}
	for _, flag := range c.flags {
		if slices.Contains(removedSince[strings.Join(c.names[0], " ")], flag.long) {
			continue
		}
		for _, spelling := range strings.Fields(flag.long + " " + flag.short) {
			forms := [][]string{{spelling}}
			if flag.values() != nil {
				forms = nil
			}
			for _, value := range flag.values() {
				forms = append(forms, []string{spelling, value})
			}
			for _, form := range forms {
				line := parseWith(c.names[0], c.required, slices.Concat(c.shortest, form)...)
				if change := flag.changeIn(line); change != "" {
					t.Errorf("%s of %v %s", spelling, c.names[0], change)
				}
			}
		}
	}
}

// changeIn says how a flag differs in a line that ends with it; "" if it does not.
func (f releasedFlag) changeIn(line parsedLine) string {
	now := line.last
	switch {
	case line.refusal != "":
		return "is refused: " + line.refusal
	case f.long == "--help" || f.long == "--version":
		return "" // the parser has answered, and returned no command
	case now.IsBool() != (f.placeholder == ""):
		return "has changed between a switch and a flag with a value"
	case strings.HasSuffix(f.placeholder, ",...") && (!now.IsSlice() || now.Tag.Sep != ','):
		return "takes a list no more"
	case f.env != "" && !slices.Contains(now.Envs, f.env):
		return "ignores $" + f.env
	case now.Enum != "" && releasedChoices[f.long] == nil:
		return "takes one of a few words, which releasedChoices must list"
	}
	return ""
}
