package rollout

import (
	"os"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"bfsd/internal/test/kit"
)

func TestAnInstalledKeyIsNoCopy(t *testing.T) {
	root := t.TempDir()
	kit.Write(t, root+"/etc/replica-0/key", "key", 0o600)
	kit.Write(t, root+"/copy/replica-0/key", "key", 0o600)
	kit.Must(t, os.Symlink("etc", root+"/link"))
	for dir, want := range map[string]bool{"/etc": true, "/link": true, "/copy": false} {
		m := &member{name: "replica-0", role: roleReplica, home: root + dir + "/replica-0"}
		kit.Must(t, m.readSecrets(root+"/etc"))
		if m.installedHere != want {
			t.Errorf("%s: installedHere is %v", dir, m.installedHere)
		}
	}
}

func TestASecondRunInOneDirectoryIsRefused(t *testing.T) {
	dir, err := os.Open(t.TempDir())
	kit.Must(t, err)
	defer dir.Close()
	kit.Must(t, unix.Flock(int(dir.Fd()), unix.LOCK_EX))
	if _, err := Run(t.Context(), Options{Config: dir.Name() + "/cluster.toml", Timeout: time.Minute}); err == nil || !strings.Contains(err.Error(), "another bfsd deploy") {
		t.Errorf("a second run: %v", err)
	}
}

func TestAnotherProgramThanBfsdIsRefused(t *testing.T) {
	self, err := os.Executable()
	kit.Must(t, err)
	if _, err := loadProgram(t.Context(), self); err == nil || !strings.Contains(err.Error(), "and not bfsd") {
		t.Errorf("this test's program: %v", err)
	}
}
