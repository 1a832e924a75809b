package deploy_test

import (
	"fmt"
	"path/filepath"

	"bfsd/internal/test/kit"
	"bfsd/internal/test/prereq"
)

// sshConfig is the hosts' /etc/ssh/ssh_config. Shared connections and these algorithms save time.
const sshConfig = `IdentityFile %[1]s
IdentitiesOnly yes
IdentityAgent none
UserKnownHostsFile %[1]s.known
StrictHostKeyChecking accept-new
BatchMode yes
ControlMaster auto
ControlPath /etc/ssh/%%r@%%h
ControlPersist yes
LogLevel ERROR
KexAlgorithms ecdh-sha2-nistp256
Ciphers aes128-gcm@openssh.com
`

// sshKey is the administrator's private key.
func (l *lab) sshKey() string { return filepath.Join(l.home(), "id") }

// prepareSSH makes that key, and sets sshd.
func (l *lab) prepareSSH() {
	l.t.Helper()
	outputOf(l.t, prereq.Program(l.t, "ssh-keygen"), "-q", "-t", "ecdsa", "-N", "", "-f", l.sshKey())
	script, err := filepath.Abs("testdata/sshd")
	kit.Must(l.t, err)
	l.sshd = fmt.Sprintf("'%s' '%s' '%s'\n", script, prereq.Program(l.t, "sshd"), l.sshKey())
}
