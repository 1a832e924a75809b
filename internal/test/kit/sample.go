package kit

import (
	"strings"
	"testing"
)

// Sample returns the output that a page of the manual shows for a command: the text block after the
// sh block that has only this command.
func Sample(t testing.TB, page, command string) string {
	t.Helper()
	_, rest, found := strings.Cut(Read(t, page), "```sh\n"+command+"\n```\n\n```text\n")
	if !found {
		t.Fatalf("%s shows no output of %s", page, command)
	}
	output, _, _ := strings.Cut(rest, "```")
	return output
}
