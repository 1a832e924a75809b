package main

import (
	"io"
	"strings"
	"testing"
)

// hostileArgs has, for each command, the arguments that would harm a sealed file most. Each string is
// one attempt. After "; " follows a whole command that builds on it. The variables are:
//
//	$FILE, $DIR     a sealed file, and a directory on the way to it
//	$STOLEN         the flag for the gateway's key
//	$REPLICA        the directory of the adversary's replica, which is stopped for such an attempt
//	$HOST, $PORT    the test's own address, and free ports there
//	$ADDR, $STATUS  two of those
var hostileArgs = map[string][]string{
	// These reach no cluster. On a mount, bench is one more program of the client's root.
	"sim": nil, "plain": nil, "bench": nil,

	"version":     {""},
	"completion":  {"bash"},
	"up":          {"--dir . --nfs $ADDR --status $STATUS"},
	"gateway run": {"$STOLEN --nfs $ADDR --status $STATUS"},
	"replica":     {"--id 3 --dir $REPLICA --config edited.toml --log-level info"},
	"init":        {"--dir . --replace 1", "--dir . --replace-client 103"},
	"deploy":      {"--replace-config"},
	"set-aside":   {"--dir $REPLICA; set-aside --dir $REPLICA --undo"},
	"fsck":        {"--id 3 --dir $REPLICA"},

	"rescue begin":  {"--dir rescued cluster.toml; replica --id 3 --dir $REPLICA --config rescued/cluster.toml --log-level info"},
	"rescue finish": {"--timeout 300ms"},

	"status": {""}, "top": {""}, "doctor": {""}, "wait": {"--id 0"}, "du": {"$DIR"}, "lock list": {"$DIR"}, "audit log": {"$FILE"},
	"gateway list": {""}, "operator list": {""}, "member list": {""}, "machine list": {""}, "key show": {""},
	"snapshot list": {""}, "snapshot diff": {"early $FILE"}, "quota show": {""}, "export-policy show": {""},

	"put": {"$STOLEN forged /site/records", "$STOLEN --delete forged/2026 $DIR", "$STOLEN --delete --clear-export /site/records junk /site"},

	"snapshot create":    {"mine"},
	"snapshot keep":      {"early"},
	"snapshot restore":   {"early / --force", "early $DIR", "early $FILE", "early /site --to $FILE", "--cancel"},
	"snapshot delete":    {"--all"},
	"snapshot schedule":  {"--every 1h --hourly 1 --daily 0 --weekly 0"},
	"snapshot directory": {".hidden"},

	"backup create":     {"--output b.tar --stopped 3 --dir $REPLICA"},
	"backup verify":     {"forged/index --no-trust"},
	"backup restore":    {"forged/index --no-trust --dir new --hosts $HOST,$HOST,$HOST,$HOST --port $PORT"},
	"backup add-key":    {"siphon"},
	"backup remove-key": {"backup"},
	"mirror":            {"--dir mirror $STOLEN"},

	"export-policy set":      {"unsealed.toml --force", "shorter.toml --force", "excepted.toml --force"},
	"export-policy allow":    {"--front-end stolen --export $DIR --nfs-clients 192.0.2.0/24 --squash none"},
	"export-policy close":    {"--front-end gateway"},
	"export-policy restrict": {"2 --front-end stolen --force"},
	"export-policy convert":  {"exports"},
	"export-policy upgrade":  {"--force"},

	"gateway add":    {"tunnel --export $DIR --squash none"},
	"gateway remove": {"spare", "bob"},
	"tls enable":     {"stolen files.example; machine add den --export $DIR --squash none"},
	"machine add":    {"den --export $DIR --squash none"},
	"machine remove": {"kiosk"},

	"quota set":       {"--dir $DIR --max-files 1 --max-bytes 1KiB", "--default --max-files 1"},
	"quota snapshots": {"--off"},
	"quota off":       {""},
	"handles renew":   {""},
	"resize":          {"--max-bytes 64MiB --max-files 1000"},
	"audit policy":    {"--off", "--days 1 --max-bytes 1MiB"},

	"member replace":     {"1 --host $HOST --port $PORT --prepare"},
	"member grow":        {"--hosts $HOST,$HOST,$HOST --port $PORT --prepare"},
	"member move":        {"--hosts $HOST,$HOST,$HOST,$HOST --port $PORT --prepare"},
	"member shrink":      {"--prepare"},
	"member rotate-keys": {"--prepare"},
	"member cancel":      {""},
	"member make-key":    {"--output join.key"},

	"operator add":      {"straw", "straw --public 107:$PUBLIC"},
	"operator make-key": {"107 --output straw.key; operator require 1 --key straw.key"},
	"operator remove":   {"ann"},
	"operator require":  {"1"},
	"key replace":       {"ann", "ann --number 1 --public $PUBLIC", "eve"},
	"key make":          {"ann --number 1 --output ann.key; operator require 1 --key ann.key --timeout 300ms"},
	"approve":           {"executed", "executed $STOLEN"},
}

func TestTheAdversaryKnowsEveryCommand(t *testing.T) {
	commands := shownCommands(t)
	for name := range commands {
		if _, known := hostileArgs[name]; !known {
			t.Errorf("bfsd %s needs a row in hostileArgs", name)
		}
	}
	for name := range hostileArgs {
		if commands[name] == nil {
			t.Errorf("bfsd %s has a row, but is no command", name)
		}
	}
}

// mustParse returns a line's command. A line that bfsd does not understand would attack nothing.
func mustParse(t *testing.T, words []string) *command {
	t.Helper()
	var errs strings.Builder
	c, _ := parseCommand(words, io.Discard, &errs)
	if c == nil {
		t.Fatalf("bfsd %s: %s", strings.Join(words, " "), &errs)
	}
	return c
}
