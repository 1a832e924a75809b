package lint

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"bfsd/internal/test/prereq"
)

func TestTheRepositoryHoldsTextOnly(t *testing.T) {
	const root = "../../.."
	prereq.History(t, "HEAD")
	out, err := exec.CommandContext(t.Context(), "git", "-C", root, "ls-files", "-z", "--cached", "--others", "--exclude-standard").Output()
	if err != nil {
		t.Fatal(err)
	}
	names := strings.Split(strings.TrimRight(string(out), "\x00"), "\x00")
	if len(names) < 100 {
		t.Fatalf("git lists %d files", len(names))
	}
	for _, name := range names {
		content, err := os.ReadFile(filepath.Join(root, name))
		if os.IsNotExist(err) {
			continue // deleted, and not committed yet
		}
		if err != nil {
			t.Fatal(err)
		}
		if v := checkFile(name, content); v != "" {
			t.Error(v)
		}
	}
}

func TestBinariesAndLargeFilesAreSeen(t *testing.T) {
	for _, content := range []string{"\x7fELF\x02\x01\x01\x00", strings.Repeat("text\n", 300_000)} {
		if checkFile("andrew", []byte(content)) == "" {
			t.Errorf("a file of %d bytes that begins with %q may be committed", len(content), content[:4])
		}
	}
	if v := checkFile("README.md", []byte("text")); v != "" {
		t.Error(v)
	}
}
