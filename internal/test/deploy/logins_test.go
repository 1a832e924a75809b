package deploy_test

import (
	"path/filepath"
	"strings"
	"testing"

	"bfsd/internal/test/kit"
	"bfsd/internal/test/testbin"
	"bfsd/internal/test/tier"
)

// plainSSH uses the configuration ~/plain. It kills its caller after a login to the host $LAST.
const plainSSH = `#!/bin/sh
PATH=${PATH#*:} ssh -F ~/plain "$@" || exit
case "$*" in -T*" ${LAST-none} "*) kill -9 $PPID ;; esac
`

func TestDeployLogsInOnceAndLeavesNoConnection(t *testing.T) {
	tier.Long(t)
	f := &fleet{lab: startLab(t, false, replicaHosts), replicas: replicaHosts} // on Debian machines, the test itself would log in
	f.follow(f.home(), "mkdir bin && cp "+testbin.Bfsd(t)+" bin/bfsd\n./bin/bfsd init --dir c --max-bytes 1GiB --hosts "+strings.Join(replicaHosts, ","))
	kit.Write(t, filepath.Join(f.home(), "bin/ssh"), plainSSH, 0o755)
	f.succeeds("(grep -v ^Control /etc/ssh/ssh_config; echo RemoteCommand tmux) >~/plain")
	const countLogins = `timeout 60 sh -c 'while ss -Htn state established sport = 22 | grep -q .; do sleep 0.1; done' && grep -c ^Accepted /run/sshd.log`

	if out, code := f.try("LAST=d.example bfsd deploy"); code != 128+9 {
		t.Fatalf("exit code %d, want that of kill -9:\n%s", code, out)
	}
	if got := f.onReplicas(countLogins); got != "1\n1\n1\n1\n" {
		t.Errorf("logins of the killed run: %q", got)
	}
	f.succeeds("bfsd deploy")
	if got := f.onReplicas(countLogins); got != "2\n2\n2\n2\n" {
		t.Errorf("logins of both runs: %q", got)
	}
}
