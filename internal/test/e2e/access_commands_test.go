package e2e

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
)

// An adminStep runs commands, and returns what they print.
type adminStep func(*administered) string

func typed(line string) adminStep {
	return func(c *administered) string { return c.bfsd(line) }
}

func typedInVain(line string) adminStep {
	return func(c *administered) string { return c.exits(1, line) }
}

// accessCommand is a command that changes keys, certificates or the policy.
type accessCommand struct {
	name    string // as in the help; commas join those that only work together
	do      adminStep
	says    []string
	changes accessFacts // all that it may change; "" ends a fact
	again   adminStep   // nil: do
	undo    adminStep   // nil: it changes no fact, and an old key must not come back
}

const needsCertificate = "with TLS, it also needs its certificate"

// accessCommands run in this order, each on the result of those before it.
var accessCommands = []accessCommand{
	{name: "init", says: []string{"hub " + needsCertificate, "replica-2 " + needsCertificate}, do: (*administered).replaceByInit},
	{
		// The new entry opens /secret at the hub, unless the command takes the hub out of it.
		name: "export-policy restrict", says: []string{"for /secret, serves only replica-0"}, again: restrictLastEntry,
		do: func(c *administered) string {
			editPolicy(`\z`, "\n[[export]]\npath = '/secret'\nfront_ends = ['hub', 'replica-0']\n"+forEverybody)(c)
			return restrictLastEntry(c)
		},
	},
	{
		name: "export-policy close", do: typed("export-policy close --front-end hub"), says: []string{"is in force"},
		changes: accessFacts{"anybody /public": "", "lap /public": "", "desk /public": "", "own /public": ""},
		undo:    editPolicy(`\z`, "\n"+publicExport),
	},
	{
		name: "export-policy allow", says: []string{"hub may read /secret", "root acts as user 65534"},
		do: func(c *administered) string {
			return c.bfsd("export-policy allow --front-end hub --export /secret --read-only --nfs-clients", c.anybody.Address.String())
		},
		changes: accessFacts{"anybody /secret": "reads"},
		undo: func(c *administered) string {
			return editPolicy(`\[\[export\]\]\n(\w.*\n)*machines = \['`+c.anybody.Address.String()+`.*`, "")(c)
		},
	},
	{
		name: "tls enable", do: typed("tls enable hub nas.example"), says: []string{"nas.example, files.example", `still trusts the CA 'an authority'`},
		changes: accessFacts{"hosts": "files.example nas.example"},
		undo: func(c *administered) string {
			defer c.trustOwnAuthority()
			return c.bfsd("tls enable hub files.example --reset")
		},
	},
	{
		name: "machine add", do: typed("machine add lap --export /home/ann --read-only --front-end hub"),
		says:    []string{"lap may read /home/ann", "the quota of /home no longer limits anybody in /home/ann"},
		changes: accessFacts{"lap /home/ann": "reads", "quota /home/ann": ""},
		undo:    typed("machine remove lap"),
	},
	{
		name: "quota set", do: typed("quota set --export /home/ann --max-bytes 2MiB"), says: []string{"/home/ann"},
		changes: accessFacts{"quota /home/ann": "2 MiB"},
		undo:    typed("quota set --export /home/ann --max-bytes none"),
	},
	{
		name: "export-policy set", do: editPolicy(`\z`, "\n[[export]]\npath = '/home/bob'\nfront_ends = ['(none)']\n"),
		says:    []string{"the quota of /home no longer limits anybody in /home/bob"},
		changes: accessFacts{"desk /home/bob": "", "own /home/bob": "", "quota /home/bob": ""},
		undo:    editPolicy(`\[\[export\]\]\s*path = ./home/bob.(\n *\w.*)*`, ""),
	},
	{
		name: "quota off", do: typed("quota off"), says: []string{"quota"},
		changes: accessFacts{"quota /home": "", "quota /home/ann": ""},
		undo: func(c *administered) string {
			return c.bfsd("quota set --export /home --max-bytes 1MiB") + c.bfsd("quota set --export /home/ann --max-bytes 2MiB")
		},
	},
	{
		name: "machine remove", do: typed("machine remove desk"), says: []string{"no longer names desk"},
		changes: accessFacts{"desk /home": "", "desk /home/ann": ""},
		again:   typedInVain("machine remove desk"),
		undo:    typed("machine add desk --export /home --front-end hub"),
	},
	{
		name: "gateway add", do: typed("gateway add third"), says: []string{"accept", "third"},
		changes: accessFacts{"client third": "accepted"},
		undo:    typed("gateway remove third"),
	},
	{
		name: "gateway remove", do: typed("gateway remove gateway"), says: []string{"refuse", "gateway"},
		changes: accessFacts{"client gateway": ""},
		undo:    typed("gateway add gateway"),
	},
	{name: "operator add", do: typed("operator add deputy"), says: []string{"accept", "deputy"}, changes: accessFacts{"client deputy": "accepted"}},
	{
		name: "operator remove", do: typed("operator remove deputy"), says: []string{"refuse", "deputy"},
		changes: accessFacts{"client deputy": ""},
		again:   func(c *administered) string { return c.exits(2, "operator remove deputy") },
	},
	{name: "backup add-key", do: typed("backup add-key tape"), says: []string{"accept", "tape"}, changes: accessFacts{"client tape": "accepted"}},
	{
		name: "backup remove-key", do: typed("backup remove-key tape"), says: []string{"refuse", "tape"},
		changes: accessFacts{"client tape": ""},
		again:   func(c *administered) string { return c.exits(2, "backup remove-key tape") },
	},
	{name: "key replace", says: []string{"hub " + needsCertificate}, do: (*administered).rebuildHub},
	{name: "key make", says: []string{"has key number"}, do: func(c *administered) string {
		key := filepath.Join(c.T.TempDir(), "key")
		_, line, _ := strings.Cut(c.bfsd("key make hub --output", key, "--number", fmt.Sprint(c.hub().KeyNumber+1)), "--config cluster.toml")
		c.gateway.Stop()
		defer c.startHub()
		c.must(os.Rename(key, c.hubFile("key")))
		return c.bfsd("key replace " + line)
	}},
	{name: "member rotate-keys", do: typed("member rotate-keys"), says: []string{"not connected: third.", "Done"}},
	{name: "member make-key,member cancel", says: []string{"replica-3 " + needsCertificate, "dropped"}, do: func(c *administered) string {
		_, key, _ := strings.Cut(c.bfsd("member make-key --output", filepath.Join(c.T.TempDir(), "key")), "--public")
		return c.bfsd("member replace 3 --prepare --host "+spareHost+" --public "+key) + c.bfsd("member cancel")
	}},
	{name: "member grow", do: changeMembers("grow --hosts HERE,HERE,HERE")},
	{name: "member shrink", do: changeMembers("shrink"), again: typedInVain("member shrink")},
	{name: "member move", do: changeMembers("move --hosts HERE,HERE," + spareHost + ",HERE")},
	{
		name: "member replace", do: changeMembers("replace 3 --host " + spareHost),
		changes: accessFacts{"TLS of replica-3": "waits"},
	},
	{name: "backup restore", do: (*administered).restoreBackup, says: []string{"do not name them", "0.0.0.0/0"}},
}

// otherCommands change no key, certificate or policy of a cluster that exists.
var otherCommands = []string{
	"up", "replica", "gateway run", "gateway list", "status", "doctor", "wait", "fsck", "version", "backup create", "backup verify", "mirror", "resize",
	"snapshot list", "snapshot create", "snapshot diff", "snapshot restore", "snapshot keep", "snapshot delete", "snapshot schedule", "snapshot directory",
	"audit log", "audit policy", "lock list", "put", "export-policy convert", "export-policy show", "quota show", "quota snapshots", "member list", "key show", "bench", "plain", "sim",
	"deploy", "du", "top", "completion", "machine list", "operator list", "handles renew",
	"export-policy upgrade",                      // only for a cluster of an earlier release: see TestAnUpgradeClosesAGatewayAndKeepsItsMounts
	"set-aside", "rescue begin", "rescue finish", // a rescue takes effect by restarts: see TestThePageOfRecovery in ../deploy
	"operator require", "operator make-key", "approve", // only with several operators: see approve_test.go in cmd/bfsd
}

func editPolicy(pattern, with string) adminStep {
	return func(c *administered) string {
		policy := regexp.MustCompile(pattern).ReplaceAllString(c.bfsd("export-policy show"), with)
		return c.bfsd("export-policy set --force", kit.Write(c.T, filepath.Join(c.T.TempDir(), "policy.toml"), policy, 0o644))
	}
}

func restrictLastEntry(c *administered) string {
	entries := strings.Count(c.bfsd("export-policy show"), "[[export]]")
	return c.bfsd(fmt.Sprintf("export-policy restrict %d --front-end replica-0", entries))
}

func changeMembers(line string) adminStep {
	return func(c *administered) string {
		c.change(strings.ReplaceAll(line, "HERE", c.Host()), "Done")
		return ""
	}
}

func TestEveryCommandThatChangesAccessIsInTheTable(t *testing.T) {
	known := slices.Clone(otherCommands)
	for _, command := range accessCommands {
		known = append(known, strings.Split(command.name, ",")...)
	}
	entry := regexp.MustCompile(`(?m)^  ([a-z][a-z-]*(?: [a-z-]+)*)(?: \(\w+\))?  `)
	for _, found := range entry.FindAllStringSubmatch(harness.Local(t).Run("--help"), -1) {
		if !slices.Contains(known, found[1]) {
			t.Errorf("add bfsd %s to accessCommands, or to otherCommands if it changes no key, certificate or policy", found[1])
		}
		known = slices.DeleteFunc(known, func(name string) bool { return name == found[1] })
	}
	if len(known) > 0 {
		t.Errorf("the help lacks %q", known)
	}
}

// Each command runs twice, is undone, and runs again. The last ones replace a member and restore a
// backup, so all results must survive that. The restored cluster then undoes them once more.
func TestAccessChangesOnlyAsCommandsSay(t *testing.T) {
	tier.Long(t)
	takeTurn(t)
	c := newAdministered(t)
	want := maps.Clone(firstFacts)
	check := func(what string, step adminStep, changes accessFacts) string {
		t.Helper()
		t.Log(what)
		said := step(c)
		maps.Copy(want, changes)
		maps.DeleteFunc(want, func(_, fact string) bool { return fact == "" })
		if got := c.facts(); !maps.Equal(got, want) {
			t.Fatalf("after %s:\n got %q\nwant %q\n%s\n%s", what, got, want, said, c.bfsd("export-policy show"))
		}
		return said
	}
	undone := make([]accessFacts, len(accessCommands))
	for i, command := range accessCommands {
		undone[i] = accessFacts{}
		for name := range command.changes {
			undone[i][name] = want[name]
		}
		said := check(command.name, command.do, command.changes)
		for _, text := range command.says {
			if !strings.Contains(said, text) {
				t.Errorf("%s does not say %q:\n%s", command.name, text, said)
			}
		}
		if command.again == nil {
			command.again = command.do
		}
		check(command.name+", twice", command.again, nil)
		if command.undo != nil {
			check(command.name+", undone", command.undo, undone[i])
			check(command.name+", redone", command.do, command.changes)
		}
	}
	for i, command := range slices.Backward(accessCommands) {
		if command.undo != nil {
			check(command.name+", undone after a restore", command.undo, undone[i])
		}
	}
}
