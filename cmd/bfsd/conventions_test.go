package main

import (
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"
)

// These tests hold the command tree to the conventions in CONTRIBUTING.md.

// A habit is what a command does that a convention is about.
type habit int

const (
	printsData   habit = 1 << iota // so it has --json
	watches                        // so it has --watch and --interval
	follows                        // so it has --follow and --interval
	irreversible                   // so it has --yes, and asks on a terminal
)

// convention is a command's row. Its arguments are valid in the cluster of newSampleCluster.
type convention struct {
	habits habit
	args   string
}

var conventions = map[string]convention{
	"up": {}, "replica": {args: "--id 0"}, "gateway run": {}, "plain": {},
	"init":   {irreversible, "--dir . --replace 1"},
	"deploy": {irreversible, ""},

	"gateway list":   {printsData, ""},
	"gateway add":    {0, "laptop"},
	"gateway remove": {irreversible, "desk"},

	"status":       {printsData | watches, ""},
	"top":          {printsData | watches, ""},
	"doctor":       {printsData, ""},
	"wait":         {},
	"du":           {printsData, "/home"},
	"audit log":    {printsData | follows, "/home"},
	"audit policy": {printsData | irreversible, "--days 1"},
	"lock list":    {printsData, "/home"},
	"fsck":         {printsData, "--mirror mirror"},
	"version":      {printsData, ""},
	"completion":   {args: "bash"},

	"put":                {printsData | irreversible, "--key gateway-103/key --delete few /home"},
	"snapshot list":      {printsData, ""},
	"snapshot create":    {0, "second"},
	"snapshot diff":      {printsData, "first"},
	"snapshot restore":   {irreversible, "first /home"},
	"snapshot keep":      {0, "first"},
	"snapshot delete":    {irreversible, "first"},
	"snapshot schedule":  {printsData | irreversible, "--every 1h --hourly 7"},
	"snapshot directory": {printsData, ""},
	"backup create":      {printsData, "--output new.tar --force"},
	"backup verify":      {printsData, "backup.tar --trust cluster.toml"},
	"backup restore":     {0, "backup.tar --dir new --hosts a,b,c,d"},
	"backup add-key":     {0, "tape"},
	"backup remove-key":  {irreversible, "offsite"},
	"mirror":             {0, "--dir mirror"},
	"set-aside":          {0, "--mirror mirror"},

	"export-policy show":     {printsData, ""},
	"export-policy set":      {0, "exports"},
	"export-policy allow":    {0, "--front-end gateway --export / --nfs-clients 10.0.0.0/8"},
	"export-policy upgrade":  {irreversible, ""},
	"export-policy close":    {},
	"export-policy restrict": {0, "1 --front-end gateway"},
	"export-policy convert":  {printsData, "exports"},
	"tls enable":             {irreversible, "gateway other.example --reset"},
	"machine list":           {printsData, ""},
	"machine add":            {0, "office --export /"},
	"machine remove":         {irreversible, "kiosk"},
	"quota show":             {printsData, ""},
	"quota set":              {0, "--dir /home --max-files 100"},
	"quota snapshots":        {printsData, ""},
	"quota off":              {irreversible, ""},
	"handles renew":          {irreversible, ""},
	"resize":                 {printsData, "--max-bytes 1GiB"},

	"member list":        {printsData, ""},
	"member replace":     {irreversible, "2 --host 127.0.0.9"},
	"member grow":        {irreversible, "--hosts 127.0.0.7,127.0.0.8,127.0.0.9"},
	"member shrink":      {irreversible, ""},
	"member move":        {irreversible, "--hosts 127.0.0.6,127.0.0.7,127.0.0.8,127.0.0.9"},
	"member rotate-keys": {irreversible, ""},
	"member cancel":      {},
	"member make-key":    {0, "--output join.key"},
	"operator list":      {printsData, ""},
	"operator add":       {0, "eve"},
	"operator remove":    {irreversible, "bob"},
	"operator require":   {irreversible, "2"},
	"operator make-key":  {0, "200 --output operator.key"},
	"approve":            {irreversible, "proposal"},
	"key show":           {printsData, ""},
	"key replace":        {irreversible, "backup"},
	"key make":           {0, "backup --number 1 --output new.key"},
	"rescue begin":       {0, "--dir rescued cluster.toml"},
	"rescue finish":      {},

	"bench": {printsData, "."},
	"sim":   {},
}

// shownCommands returns the commands that the help shows, by their names.
func shownCommands(t *testing.T) map[string]*kong.Node {
	t.Helper()
	c, _ := parseCommand([]string{"version"}, io.Discard, io.Discard)
	all := map[string]*kong.Node{}
	for _, leaf := range c.Model.Leaves(true) {
		name := leaf.Name
		if leaf.Parent.Type == kong.CommandNode {
			name = leaf.Parent.Name + " " + name
		}
		all[name] = leaf
	}
	return all
}

// shownFlags returns a command's own flags that its help shows, by their names.
func shownFlags(command *kong.Node) map[string]*kong.Flag {
	all := map[string]*kong.Flag{}
	for _, f := range command.Flags {
		if !f.Hidden {
			all[f.Name] = f
		}
	}
	return all
}

// lineOf returns a command with the arguments of its row.
func lineOf(name string, more ...string) []string {
	return slices.Concat(strings.Fields(name), strings.Fields(conventions[name].args), more)
}

func TestEveryCommandKeepsTheConventions(t *testing.T) {
	commands := shownCommands(t)
	for name := range conventions {
		if commands[name] == nil {
			t.Errorf("bfsd %s has a row, but is no command", name)
		}
	}
	placeholders := map[string]map[string]bool{}
	for name, command := range commands {
		row, ok := conventions[name]
		if !ok {
			t.Errorf("bfsd %s needs a row in conventions", name)
		}
		if slices.Contains([]string{"list", "show", "diff", "verify"}, command.Name) && row.habits&printsData == 0 {
			t.Errorf("bfsd %s prints data, but its row does not say so", name)
		}
		flags := shownFlags(command)
		for flag, h := range map[string]habit{"json": printsData, "watch": watches, "interval": watches | follows, "follow": follows, "yes": irreversible} {
			if has, needs := flags[flag] != nil, row.habits&h != 0; has != needs {
				t.Errorf("bfsd %s has --%s: %v; by its row: %v", name, flag, has, needs)
			}
		}
		for _, f := range flags {
			better := otherNames[f.Name]
			if better != "" && !namesCertifiedHosts(name, "--"+f.Name) {
				t.Errorf("bfsd %s: call --%s %s, as the other commands do", name, f.Name, better)
			}
			if placeholders[f.Name] == nil {
				placeholders[f.Name] = map[string]bool{}
			}
			if f.PlaceHolder != "" {
				placeholders[f.Name][f.PlaceHolder] = true
			}
		}
	}
	for flag, kinds := range placeholders {
		// --dir takes a local DIR, and in bfsd quota a PATH in the cluster.
		if len(kinds) > 1 && flag != "dir" {
			t.Errorf("--%s takes values of several kinds: %v", flag, slices.Sorted(maps.Keys(kinds)))
		}
	}
}

// otherNames are names for meanings that have one already.
var otherNames = map[string]string{
	"bytes": "--max-bytes", "size": "--max-bytes", "files": "--max-files", "inodes": "--max-files",
	"member": "an argument", "gateway": "--front-end", "via": "--front-end", "machines": "--nfs-clients",
	"overwrite": "--force", "open": "--force", "out": "--output", "file": "--output", "seal": "--encrypt",
}

// outdatedWords are older names, and words that only this project has used.
var outdatedWords = regexp.MustCompile(`bfsd (export|import|log|log-policy)([ ,.;:]|$)|--(seal|via|out|bytes|files|member|machines|overwrite|open)\b|` +
	`(?i)\b(sealed keys?|keys? (is|are) sealed|seals (a|the) key|processors?|history|stands? still|admits?|an order|room for)\b|\bauthority('s)? [^(b]`)

// namesCertifiedHosts reports whether a flag is for the hosts of bfsd machine add, and so no former name of --nfs-clients.
func namesCertifiedHosts(command, flag string) bool {
	return command == "backup restore" && flag == "--machines"
}

func TestTheHelpUsesTheCurrentNamesAndTheFieldsTerms(t *testing.T) {
	for name, command := range shownCommands(t) {
		texts := []string{command.Help, command.Detail, command.Parent.Help, command.Parent.Detail}
		for _, f := range shownFlags(command) {
			texts = append(texts, f.Help)
		}
		for _, argument := range command.Positional {
			texts = append(texts, argument.Help)
		}
		for _, text := range texts {
			prose := pageInProse.ReplaceAllString(text, "") // pages keep their file names
			for _, word := range outdatedWords.FindAllString(prose, -1) {
				if !namesCertifiedHosts(name, word) {
					t.Errorf("the help of bfsd %s says %q: %s", name, word, text)
				}
			}
		}
	}
}

// typos returns a word with each letter left out, doubled, replaced, and swapped with the next.
func typos(word string) (all []string) {
	for i := range len(word) - 1 {
		before, letter, next, after := word[:i], word[i:i+1], word[i+1:i+2], word[i+2:]
		all = append(all, before+next+after, before+letter+letter+next+after, before+"q"+next+after, before+next+letter+after)
	}
	return all
}

func TestASuggestedFlagIsCloseAndChangesNothing(t *testing.T) {
	commands := shownCommands(t)
	var attempts []string
	for _, command := range commands {
		for name := range shownFlags(command) {
			attempts = append(attempts, append(typos(name), name)...)
		}
	}
	slices.Sort(attempts)
	attempts = slices.Compact(attempts)
	changing := strings.Fields("yes force on off all up-to delete reset restore pause cancel undo discard despite replace replace-client " +
		"no-encrypt replace-config clear-export new-store days max-bytes max-files every hourly daily weekly default to skip trust-local-users")
	for name, command := range commands {
		for _, attempt := range attempts {
			meant := suggestFlag("--"+attempt, command.Flags)
			if meant != nil && (meant.Hidden || slices.Contains(changing, meant.Name)) && attempt != "size" {
				t.Errorf("bfsd %s --%s gets the suggestion --%s", name, attempt, meant.Name)
			}
		}
	}
	for line, want := range map[string]string{
		"status --jsno": "; perhaps you mean --json\n", "status --conf x": "; perhaps you mean --config FILE\n",
		"gateway --nsf x": "; perhaps you mean --nfs HOST:PORT\n", "audit log --watch": "; perhaps you mean --follow\n",
		"quota off --json": "--json\n", "audit policy --no": "--no\n", "audit policy --of": "--of\n", "put --delet": "--delet\n",
		"status -v": "-v\n", "status -n": "-n\n", "status --id 1": "--id\n", "key replace --membr x": "--membr\n",
	} {
		var errs strings.Builder
		parseCommand(strings.Fields(line), io.Discard, &errs)
		if !strings.Contains(errs.String(), want) || strings.Contains(errs.String(), "did you mean") {
			t.Errorf("bfsd %s does not say %q: %s", line, want, &errs)
		}
	}
}

func TestARelativePathInTheClusterIsRefusedInOneWording(t *testing.T) {
	t.Chdir(initCluster(t))
	_, want := clusterPath("home/ann")
	for _, line := range []string{
		"audit log", "lock list", "put --key gateway-100/key .", "put --key gateway-100/key . /a --clear-export",
		"snapshot restore first", "snapshot restore first /a --to",
		"quota show --dir", "quota set --max-files 9 --dir", "quota set --max-files 9 --each", "quota set --max-files 9 --export", "machine add desk --export",
	} {
		if code, _, errs := cliRun(t, append(strings.Fields(line), "home/ann", "--timeout", "1s")...); code == 0 || !strings.Contains(errs, want.Error()) {
			t.Errorf("bfsd %s home/ann exits with %d: %s", line, code, errs)
		}
	}
}
