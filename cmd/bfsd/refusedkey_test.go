package main

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"bfsd/internal/base/exit"
	"bfsd/internal/client/audit"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
	"bfsd/internal/test/world"
	"bfsd/replica/config"
	"bfsd/replica/refusal"
)

// copyOfDirectory returns a new directory with cluster.toml and the keys in some of the working
// directory's subdirectories.
func copyOfDirectory(t *testing.T, homes ...string) string {
	t.Helper()
	dir := t.TempDir()
	files := []string{"cluster.toml"}
	for _, home := range homes {
		kit.Must(t, os.Mkdir(filepath.Join(dir, home), 0o700))
		files = append(files, filepath.Join(home, "key"))
	}
	for _, name := range files {
		text, err := os.ReadFile(name)
		kit.Must(t, err)
		kit.Must(t, os.WriteFile(filepath.Join(dir, name), text, 0o600))
	}
	return dir
}

func upInWorkingDirectory(t *testing.T) {
	t.Helper()
	dir := t.TempDir()
	harness.StartUp(harness.Local(t), dir)
	t.Chdir(dir)
}

func TestCommandsWithARevokedKeyEndAndSayWhy(t *testing.T) {
	tier.Long(t)
	upInWorkingDirectory(t)
	home := t.TempDir()
	for _, line := range []string{"operator add bob", "backup add-key offsite", "gateway add desk"} {
		cliOK(t, strings.Fields(line)...)
	}
	stale := copyOfDirectory(t, "operator-103", "backup-104", "gateway-105")
	for _, line := range []string{"operator remove bob", "backup remove-key offsite", "gateway remove desk"} {
		cliOK(t, strings.Fields(line+" --yes")...)
	}
	// This directory's cluster.toml no longer has the key.
	if code, _, errs := cliRun(t, "mirror", "--dir", home+"/m", "--every", "1s", "--key", stale+"/backup-104/key"); code != exit.Failure {
		t.Errorf("a mirror exits with %d: %s", code, errs)
	}
	for line, advice := range map[string]string{
		"snapshot list --timeout 1h":                                 "operator add",
		"snapshot create x --timeout 2s":                             "operator add",
		"audit log --follow --json --timeout 2s":                     "operator add",
		"backup create --output " + home + "/b --timeout 1h":         "backup add-key",
		"backup create --output " + home + "/b --timeout 2s":         "backup add-key",
		"mirror --dir " + home + "/m --every 1s --timeout 1h":        "backup add-key",
		"put . /in --timeout 1h --key " + stale + "/gateway-105/key": "gateway add",
	} {
		code, out, errs := cliRun(t, strings.Fields(line+" --config "+stale+"/cluster.toml")...)
		explained := strings.Contains(errs, refusal.ErrKeyRefused.Error()+" "+stale) && strings.Contains(errs, "bfsd "+advice+" NAME")
		if code != exit.Failure || !explained || strings.Contains(errs, "take effect") {
			t.Errorf("bfsd %s exits with %d: %s", line, code, errs)
		}
		if strings.Contains(line, "--json") && !strings.Contains(out, `"notice":"refused"`) {
			t.Errorf("bfsd %s prints no notice: %s", line, out)
		}
	}

	// The advice works.
	cliOK(t, "key", "show")
	cliOK(t, "operator", "add", "robert")
	cliOK(t, "snapshot", "list", "--key", "operator-106/key")
}

func TestCommandsUseTheKeyThatIsThere(t *testing.T) {
	tier.Check(t)
	upInWorkingDirectory(t)
	cliOK(t, "operator", "add", "bob")
	cliOK(t, "backup", "add-key", "offsite")
	cliOK(t, "snapshot", "create", "both")
	t.Chdir(copyOfDirectory(t, "operator-103", "backup-104"))
	cliOK(t, "snapshot", "create", "alone")
	cliOK(t, "backup", "create", "--output", "b.tar")
	for line := range strings.Lines(cliOK(t, "audit", "log")) {
		if strings.Contains(line, "snapshot create") && strings.Contains(line, "bob") != strings.Contains(line, "alone") {
			t.Errorf("the wrong operator has signed: %s", line)
		}
	}
}

func TestAChangeWithABackupKeyIsRefusedAtOnce(t *testing.T) {
	tier.Check(t)
	upInWorkingDirectory(t)
	for _, line := range []string{
		"snapshot create x", "resize --max-files 99999", "audit policy --off --yes", "operator add eve",
		"key replace operator", "key replace backup",
	} {
		code, _, errs := cliRun(t, strings.Fields(line+" --key backup-101/key --timeout 1h")...)
		if code != exit.Failure || !strings.Contains(errs, "is a backup key") || strings.Contains(errs, "take effect") {
			t.Errorf("bfsd %s exits with %d: %s", line, code, errs)
		}
	}
	if left, _ := filepath.Glob("*/key.next"); len(left) > 0 {
		t.Errorf("the refused replacements have left %q", left)
	}
	cliOK(t, "audit", "log", "--key", "backup-101/key")
	cliOK(t, "snapshot", "create", "x", "--key", firstOperatorsKey)
}

func TestAFollowerOutlastsRestartsAndEpochsButNotItsKey(t *testing.T) {
	world.Run(t, world.Options{Empty: true, Operators: []string{"ann", "bob"}}, func(t *testing.T, w *world.World) {
		follower := startIn(w, w.Desk, "audit log --follow --json")
		defer follower.cancel()
		w.Until("the follower starts", func() bool { return strings.Contains(follower.out.String(), "started") })
		for _, r := range w.Replicas {
			r.CutPower(0)
		}
		for _, r := range w.Replicas {
			r.Launch()
		}
		w.Change(w.Replicas...)
		select {
		case err := <-follower.ended:
			t.Fatalf("the follower has ended: %v", err)
		case <-time.After(time.Minute):
		}

		w.Operator().Close()
		ann := openIn(w.T.Context(), w, w.Desk, &w.Cluster.Clients[len(w.Cluster.Clients)-2])
		defer ann.Close()
		_, err := ann.RemoveClient("bob")
		w.Must(err)
		select {
		case err = <-follower.ended:
		case <-time.After(10 * time.Second):
		}
		if !errors.Is(err, refusal.ErrKeyRefused) || exit.Code(err) != exit.Failure {
			t.Fatalf("the follower's result: %v", err)
		}
		lines := strings.Split(strings.TrimSpace(follower.out.String()), "\n")
		var last noticeJSON
		w.Must(json.Unmarshal([]byte(lines[len(lines)-1]), &last))
		if last.Notice != audit.Refused || last.Message != err.Error() || last.Cursor == "" {
			t.Errorf("its last line: %+v", last)
		}
	})
}

func TestANewKeyWorksWhileReplicasLagAndRestart(t *testing.T) {
	world.Run(t, world.Options{Empty: true}, func(t *testing.T, w *world.World) {
		w.Replicas[3].Kill()
		ann := openIn(t.Context(), w, w.Desk, &w.Cluster.Clients[len(w.Cluster.Clients)-1])
		bob, _, err := ann.AddClient(config.Client{Name: "bob", Operator: true}, nil)
		w.Must(err)
		ann.Close()
		for _, r := range w.Replicas[:3] {
			r.CutPower(0)
		}
		for _, r := range w.Replicas[1:] { // without the primary, and with one that lacks the key
			r.Launch()
		}
		o := openIn(t.Context(), w, w.Desk, bob)
		defer o.Close()
		_, err = o.Clients()
		w.Must(err)
	})
}
