package main

import (
	"io"
	"strings"
	"testing"

	"bfsd/internal/base/exit"
	"bfsd/internal/test/tier"
)

// An unset shell variable must not select a default that does harm. Nothing is executed here.
func TestEmptyValuesAreRefused(t *testing.T) {
	tier.Check(t)
	for _, line := range []string{
		"backup create --output backup --snapshot", "backup create --output backup --stopped 0 --dir", "backup create --output", "backup verify backup --trust",
		"replica --id 0 --dir", "fsck --id 0 --dir", "doctor --id 0 --dir", "up --dir", "init --dir cluster --replace 1 --hosts",
		"gateway --nfs", "gateway --netns", "plain --nfs", "quota set --default --max-files 9 --max-bytes", "quota set --default --max-bytes 1GiB --max-files",
		"quota set --max-files 9 --dir", "quota set --max-files 9 --each", "quota show --dir",
		"audit log --user", "audit log --front-end a --front-end", "gateway add", "gateway remove", "key replace", "key make --number 1 --output key",
		"mirror --dir", "fsck --mirror", "fsck --mirror m --trust", "backup create --output backup --mirror", "backup create --output backup --mirror m --trust",
	} {
		args := strings.Fields(line)
		says, forms := "> is empty", [][]string{append(strings.Fields(line), "")}
		if last := args[len(args)-1]; strings.HasPrefix(last, "--") {
			says, forms = last+" is empty", append(forms, strings.Fields(line+"="))
		}
		for _, form := range forms {
			var stderr strings.Builder
			if c, code := parseCommand(form, io.Discard, &stderr); c != nil || code != exit.Usage || !strings.Contains(stderr.String(), says) {
				t.Errorf("bfsd %q exits with %d and says: %s", form, code, &stderr)
			}
		}
		var stderr strings.Builder
		if c, _ := parseCommand(strings.Fields(line+" value"), io.Discard, &stderr); c == nil {
			t.Errorf("bfsd %s value is refused: %s", line, &stderr)
		}
	}
}

// An empty list is the only way to ask for no such keys.
func TestAnEmptyListOfBackupsIsAccepted(t *testing.T) {
	var stderr strings.Builder
	if c, _ := parseCommand([]string{"init", "--dir", "cluster", "--hosts", "a,b,c,d", "--backups", ""}, io.Discard, &stderr); c == nil {
		t.Error(&stderr)
	}
}
