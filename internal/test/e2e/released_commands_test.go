package e2e

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/releases"
	"bfsd/internal/test/testbin"
	"bfsd/internal/test/tier"
)

// Users' scripts read the fields of a release's status. bfsd deploy does so too, before an upgrade.
func TestTheStatusFieldsOfEachReleaseRemain(t *testing.T) {
	tier.Check(t)
	for _, commit := range releases.Commits() {
		t.Run(commit, func(t *testing.T) {
			storedBy(t, commit).decode(t, "status.json", new(harness.Status))
		})
	}
}

// anyCode stands in commands.txt for an exit code that depends on the machine.
const anyCode = "*"

// fleetingFields has, by command, the fields that appear or not with the load of the last seconds.
var fleetingFields = map[string]string{"top": ".rows[]", "status": ".replicas[]"}

// neededFlags has what some lines of the last release must add, because 0.12 has changed their defaults.
var neededFlags = map[string][]string{
	"gateway add mover": {"--squash", "none"},
	"machine add lap":   {"--export", "/"},

	"backup verify first.tar.zst":  {"--no-trust"},
	"snapshot restore first":       {"/"},
	"snapshot restore first --yes": {"/"},
}

// The commands of the last release end with the same exit codes, and print all of their JSON fields.
// UPDATE_GOLDEN=1 records them again with that release's program, never with today's.
func TestOldCommandLinesKeepTheirExitCodesAndFields(t *testing.T) {
	tier.Check(t)
	takeTurn(t)
	const golden = "testdata/released/commands.txt"
	recording := os.Getenv("UPDATE_GOLDEN") != ""
	c := newCluster(harness.Local(t))
	if recording {
		c.program = testbin.Commit(t, releases.Last())
	}
	c.init("--max-bytes", "64MiB").start()
	for name, content := range map[string]string{
		"tree/docs/a": "one", "tree/home/b": "two", "passphrase": "a long passphrase\n", "garbage": "no backup\n",
		"exports":     "/docs 10.0.0.0/8(rw)\n",
		"closed.toml": "version = 0\n[[export]]\npath = '/'\n[[export]]\npath = '/docs'\nread_only = true\n",
		"opened.toml": "version = 1\n[[export]]\npath = '/'\n[[export]]\npath = '/home'\n",
	} {
		kit.Write(t, filepath.Join(filepath.Dir(c.dir), name), content, 0o600)
	}

	var record strings.Builder
	var last commandResult
	for line := range strings.Lines(kit.Read(t, golden)) {
		words := strings.Fields(line)
		switch {
		case len(words) == 0 || words[0] == "#":
			record.WriteString(line)
		case strings.HasPrefix(line, "\t"):
			lost := slices.DeleteFunc(words, func(field string) bool { return slices.Contains(last.fields, field) })
			if len(lost) > 0 && !recording {
				t.Errorf("bfsd %s has lost the fields %v:\n%s", last.line, lost, last.output)
			}
		default:
			if !recording {
				words = append(words, neededFlags[strings.Join(words[1:], " ")]...)
			}
			last = c.runOldLine(words[1:])
			if words[0] == anyCode {
				last.code = anyCode
			}
			if last.code != words[0] && !recording {
				t.Errorf("bfsd %s ends with exit code %s, want %s:\n%s", last.line, last.code, words[0], last.output)
			}
			record.WriteString(last.record())
		}
	}
	if recording {
		kit.Write(t, golden, record.String(), 0o644)
	}
}

// commandResult is what a script sees of a command.
type commandResult struct {
	line, code string
	fields     []string // of its JSON, as PATH:TYPE, sorted
	output     string
}

// record returns the command's lines of commands.txt.
func (r commandResult) record() string {
	text := r.code + " " + r.line + "\n"
	for fields := range slices.Chunk(r.fields, 5) {
		text += "\t" + strings.Join(fields, " ") + "\n"
	}
	return text
}

// runOldLine runs the cluster's program beside the cluster's directory, where it finds cluster.toml.
func (c *cluster) runOldLine(args []string) commandResult {
	c.T.Helper()
	var stdout, stderr bytes.Buffer
	cmd := c.Program(c.T.Context(), c.program, args...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = filepath.Dir(c.dir), &stdout, &stderr
	_ = harness.Finish(c.T, cmd) // the caller judges the exit code
	result := commandResult{
		line: strings.Join(args, " "), code: strconv.Itoa(cmd.ProcessState.ExitCode()), output: stdout.String() + stderr.String(),
	}
	if !slices.Contains(args, "--json") {
		return result
	}
	fields := map[string]bool{}
	for values := json.NewDecoder(&stdout); values.More(); {
		var value any
		if err := values.Decode(&value); err != nil {
			c.T.Fatalf("bfsd %s prints no JSON: %v\n%s", result.line, err, result.output)
		}
		addFields(fields, "", value)
	}
	if prefix := fleetingFields[args[0]]; prefix != "" {
		maps.DeleteFunc(fields, func(field string, _ bool) bool { return strings.HasPrefix(field, prefix) })
	}
	result.fields = slices.Sorted(maps.Keys(fields))
	return result
}

// addFields adds the path and type of each number, string and boolean in a JSON value.
func addFields(fields map[string]bool, path string, value any) {
	switch value := value.(type) {
	case nil:
	case map[string]any:
		for name, member := range value {
			addFields(fields, path+"."+name, member)
		}
	case []any:
		for _, element := range value {
			addFields(fields, path+"[]", element)
		}
	case float64:
		fields[path+":number"] = true
	default:
		fields[fmt.Sprintf("%s:%T", path, value)] = true
	}
}
