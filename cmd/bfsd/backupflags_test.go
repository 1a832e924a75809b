package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"bfsd/internal/base/exit"
	"bfsd/internal/base/terminal"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
)

func TestRestoreRefusesWrongLimitsBeforeItReadsTheArchive(t *testing.T) {
	t.Chdir(t.TempDir())
	kit.Write(t, "garbage", "no backup", 0o600)
	for flag, want := range map[string]string{"--max-bytes=1KiB": "max_bytes", "--max-files=1": "max_inodes"} {
		_, _, errs := cliRun(t, "backup", "restore", "garbage", "--dir", "new", "--hosts", "a,b,c,d", flag)
		if !strings.Contains(errs, want) {
			t.Errorf("%s: %s", flag, errs)
		}
	}
}

func TestABackupFollowsALinkAndAvoidsATerminal(t *testing.T) {
	tier.Check(t)
	s, dir := harness.Local(t), t.TempDir()
	harness.StartUp(s, dir)
	create := terminal.Quote(s.Command(t.Context()).Path) + " backup create --output "
	typeOnTerminal(t, dir, create+"-", "", exit.Usage, "redirect standard output")
	typeOnTerminal(t, dir, create+"- >piped.tar", "", exit.OK, "written")

	link, target := filepath.Join(dir, "latest.tar.gz"), filepath.Join(t.TempDir(), "archive")
	kit.Write(t, target, "an older backup", 0o600)
	kit.Must(t, os.Symlink(target, link))
	typeOnTerminal(t, dir, create+"latest.tar.gz", "", exit.Usage, "exists")
	typeOnTerminal(t, dir, create+"latest.tar.gz --force", "", exit.OK, "written")
	if _, err := os.Readlink(link); err != nil {
		t.Errorf("the link is gone: %v", err)
	}
	const gzipMagic = "\x1f\x8b"
	if content := kit.Read(t, target); !strings.HasPrefix(content, gzipMagic) {
		t.Errorf("the link's target begins with %.20q", content)
	}
}
