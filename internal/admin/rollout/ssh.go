package rollout

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"regexp"
	"strings"
	"time"

	"bfsd/internal/base/terminal"
)

//go:embed host.sh
var hostScript string

const (
	answerMax  = 16 << 20 // bytes of a host's output; a chain of epochs is the largest
	messageMax = 4 << 10  // bytes of it that are shown
)

// asRoot runs its arguments. It has one line and no inner quote, so that any login shell passes it on.
const asRoot = `[ "$(id -u)" = 0 ] || set -- sudo -n "$@"; exec "$@"`

// A host may be an attacker's, so it gets no agent, display or port of this machine.
var sshOptions = strings.Fields("-T -a -x -o ClearAllForwardings=yes -o ConnectTimeout=15 -o ServerAliveInterval=15")

var validLogin = regexp.MustCompile(`^[\w:][\w.:@%-]*$`)

// login returns the destination for ssh. A user in the host's name takes precedence.
func login(user, host string) string {
	if user == "" || strings.Contains(host, "@") {
		return host
	}
	return user + "@" + host
}

// ssh runs a command on a host as root. Its output is untrusted; the error is safe to print.
func ssh(ctx context.Context, login string, stdin io.Reader, command ...string) (string, error) {
	if !validLogin.MatchString(login) {
		return "", fmt.Errorf("%q is no host: want HOST or USER@HOST, and put a port into ~/.ssh/config", login)
	}
	line := []string{"sh", "-c", terminal.Quote(asRoot), "sh"}
	for _, word := range command {
		line = append(line, terminal.Quote(word))
	}
	var stdout, stderr bounded
	cmd := exec.CommandContext(ctx, "ssh", sshOptions...)
	cmd.Args = append(cmd.Args, "--", login, strings.Join(line, " "))
	cmd.Stdin = stdin
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	cmd.WaitDelay = time.Second // a shared connection (ControlPersist) may keep the pipes
	err := cmd.Run()
	switch {
	case stdout.overflowed || stderr.overflowed:
		return "", errTooMuch
	case err == nil || errors.Is(err, exec.ErrWaitDelay):
		return string(stdout.text), nil
	case errors.Is(ctx.Err(), context.DeadlineExceeded):
		return "", errors.New("it gave no answer in time")
	case ctx.Err() != nil:
		return "", ctx.Err()
	}
	return "", fmt.Errorf("%w%s", err, quoted(string(stdout.text)+string(stderr.text)))
}

// quoted marks each line of a host's words, so that none passes for the command's own.
func quoted(said string) string {
	var text strings.Builder
	for line := range strings.Lines(said[max(0, len(said)-messageMax):]) {
		line = strings.TrimRight(strings.ReplaceAll(line, "→", "->"), "\r\n")
		if line != "" && !strings.HasPrefix(line, factMark) {
			text.WriteString("\n    | " + terminal.Printable(line))
		}
	}
	return text.String()
}

var errTooMuch = fmt.Errorf("its answer exceeds %s", terminal.Size(answerMax))

// bounded collects up to answerMax bytes.
type bounded struct {
	text       []byte
	overflowed bool
}

func (b *bounded) Write(p []byte) (int, error) {
	if len(b.text)+len(p) > answerMax {
		b.overflowed = true
		return 0, errTooMuch
	}
	b.text = append(b.text, p...)
	return len(p), nil
}

// stepSlack is the time of a step beyond Options.Timeout: for the login, and for its questions.
const stepSlack = time.Minute

// step runs a function of host.sh for a member.
func (d *deployment) step(m *member, name string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(d.ctx, d.Timeout+stepSlack)
	defer cancel()
	command := []string{"sh", "-s", name, m.role, m.installedAs(), m.unit(), m.dataDir()}
	return ssh(ctx, m.login, strings.NewReader(hostScript), append(command, args...)...)
}
