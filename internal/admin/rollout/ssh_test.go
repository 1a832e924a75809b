package rollout

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
)

// localSSH installs an ssh that runs a login script, and then the command on this machine.
func localSSH(t *testing.T, loginScript string) {
	t.Helper()
	dir := t.TempDir()
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	kit.Write(t, filepath.Join(dir, "id"), "#!/bin/sh\necho 0\n", 0o755)
	kit.Write(t, filepath.Join(dir, "ssh"), "#!/bin/sh\n[ $1 = -T ] || exit\n"+loginScript+"\nshift $(($# - 1))\neval \"exec $1\"\n", 0o755)
}

func TestAGreetingIsNoPartOfAnAnswer(t *testing.T) {
	localSSH(t, `printf 'Authorised\nuse only'`)
	path := filepath.Join(t.TempDir(), "copy")
	kit.Must(t, fetch(t.Context(), "a", "printf content", path))
	if got := kit.Read(t, path); got != "content" {
		t.Errorf("the copy is %q", got)
	}
}

func TestAMessageOfSSHIsShownWhileItWaits(t *testing.T) {
	shown, err := os.Create(filepath.Join(t.TempDir(), "stderr"))
	kit.Must(t, err)
	defer shown.Close()
	defer func(former *os.File) { os.Stderr = former }(os.Stderr)
	os.Stderr = shown
	localSSH(t, fmt.Sprintf(`printf '\033Touch your token\n' >&2; until [ -s '%s' ]; do :; done`, shown.Name()))
	_, err = ssh(t.Context(), "a", time.Minute, strings.NewReader("echo of the step >&2"), "sh")
	kit.Must(t, err)
	if got := kit.Read(t, shown.Name()); got != "    | \\x1bTouch your token\n" {
		t.Errorf("the user sees %q", got)
	}
}

// slowLink yields one byte for each tick.
type slowLink <-chan time.Time

func (l slowLink) Read([]byte) (int, error) {
	<-l
	return 1, nil
}

func TestACopyEndsOnlyWithoutProgress(t *testing.T) {
	tier.Timed(t) // the copy must never stall for two real seconds
	localSSH(t, "")
	_, err := ssh(t.Context(), "a", 50*time.Millisecond, strings.NewReader(strings.Repeat("x", 4<<20)), "sleep", "60")
	if err == nil || !strings.Contains(err.Error(), "no answer in time") {
		t.Errorf("a host that reads nothing: %v", err)
	}
	got, err := ssh(t.Context(), "a", 2*time.Second, io.LimitReader(slowLink(time.Tick(50*time.Millisecond)), 50), "cat")
	if err != nil || len(got) != 50 {
		t.Errorf("a slow copy ends after %d bytes: %v", len(got), err)
	}
}

// Two names can have one address, behind different proxies.
func TestEachLoginHasItsOwnConnection(t *testing.T) {
	sockets := filepath.Join(t.TempDir(), "sockets")
	localSSH(t, fmt.Sprintf(`until [ "$1" = -S ]; do shift; done; echo "$2" >>'%s'`, sockets))
	for _, login := range []string{"a", "b", "a"} {
		_, err := ssh(t.Context(), login, time.Minute, strings.NewReader(""), "true")
		kit.Must(t, err)
	}
	if got := strings.Fields(kit.Read(t, sockets)); got[0] == got[1] || got[0] != got[2] {
		t.Errorf("the sockets are %q", got)
	}
}

// A killed run leaves its ssh processes behind. One that made its socket now would stay open, and nobody could reach it.
func TestNoLoginSharesAConnectionWhileTheOthersClose(t *testing.T) {
	tools, dir := t.TempDir(), t.TempDir()
	t.Setenv("PATH", tools+":"+os.Getenv("PATH"))
	kit.Write(t, filepath.Join(dir, openSockets, "early"), "", 0o600)
	script := fmt.Sprintf("#!/bin/sh\necho closed ${4##*/}\ntouch '%s' 2>/dev/null && echo shared late\n", filepath.Join(dir, openSockets, "late"))
	kit.Write(t, filepath.Join(tools, "ssh"), script, 0o755)
	if got := kit.Output(t, exec.CommandContext(t.Context(), "sh", "-c", closeShared, dir)); got != "closed early\n" {
		t.Errorf("the connections were: %q", got)
	}
}
