package main

import (
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"bfsd/internal/test/tier"
)

func TestAPassphraseThatOthersCanReadIsTold(t *testing.T) {
	tier.Slow(t)
	path := filepath.Join(t.TempDir(), "passphrase")
	if err := os.WriteFile(path, []byte("correct horse\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for mode, told := range map[fs.FileMode]bool{0o600: false, 0o400: false, 0o644: true, 0o604: true} {
		if err := os.Chmod(path, mode); err != nil {
			t.Fatal(err)
		}
		for _, args := range [][]string{{"replica", "--id", "0", "--passphrase-file", path}, {"key", "replace", "gateway", "--encrypt", path}} {
			_, _, errs := cliRun(t, append(args, "--config", path+".toml")...) // which does not exist
			if strings.Contains(errs, "other users can read the passphrase") != told {
				t.Errorf("with mode %v, %s says: %s", mode, args[0], errs)
			}
		}
	}
}

func TestTheEnvironmentNamesThePassphraseFile(t *testing.T) {
	for _, file := range []string{"/secret", ""} {
		t.Setenv("BFSD_PASSPHRASE_FILE", file)
		c, _ := parseCommand([]string{"snapshot", "list"}, io.Discard, io.Discard)
		if got := c.Snapshot.List.PassphraseFile; got != file {
			t.Errorf("the passphrase file is %q, want %q", got, file)
		}
	}
}
