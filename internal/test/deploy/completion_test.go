package deploy_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"bfsd/internal/test/kit"
	"bfsd/internal/test/prereq"
	"bfsd/internal/test/testbin"
	"bfsd/internal/test/tier"
)

// shells has the arguments that start each shell without a user's files, and a line that prepares it.
var shells = map[string]struct{ args, setup string }{
	"bash": {"--norc -i", `PS1='prompt''> '; bind 'set show-all-if-ambiguous on'`},
	"zsh":  {"-f -i", `PS1='prompt''> '; bindkey -e; autoload -U compinit`},
	"fish": {"--private -i", `function fish_prompt; printf 'prompt''> '; end; set fish_autosuggestion_enabled 0`},
}

// terminalShell is an interactive shell on a pseudo-terminal.
type terminalShell struct {
	t        *testing.T
	terminal *os.File
	unread   string // output that no call of await has matched yet
}

// startShell starts a shell in dir, with the program's directory first on its PATH, and types a line.
func startShell(t *testing.T, name, program, dir, line string) *terminalShell {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), prereq.Program(t, name), strings.Fields(shells[name].args)...)
	home := t.TempDir()
	// Without this directory, fish starts a process that reads all manual pages.
	kit.Must(t, os.MkdirAll(home+"/.local/share/fish/generated_completions", 0o700))
	kit.Must(t, os.Symlink(program, home+"/bfsd"))
	cmd.Env = []string{"HOME=" + home, "PATH=" + home + ":/usr/bin:/bin", "TERM=xterm", "LANG=C.UTF-8"}
	cmd.Dir = dir

	terminal, device := openTerminal(t)
	defer device.Close()
	cmd.Stdin, cmd.Stdout, cmd.Stderr = device, device, device
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	kit.Must(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() }) // the end of the test's context kills it

	s := &terminalShell{t: t, terminal: terminal}
	s.press(shells[name].setup + "; " + line + "\r")
	s.await("prompt> ")
	return s
}

// openTerminal returns both ends of a new pseudo-terminal.
func openTerminal(t *testing.T) (terminal, device *os.File) {
	t.Helper()
	fd, err := unix.Open("/dev/ptmx", unix.O_RDWR|unix.O_NOCTTY|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	kit.Must(t, err)
	terminal = os.NewFile(uintptr(fd), "/dev/ptmx")
	t.Cleanup(func() { terminal.Close() })
	kit.Must(t, unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0))
	kit.Must(t, unix.IoctlSetWinsize(fd, unix.TIOCSWINSZ, &unix.Winsize{Row: 100, Col: 300}))
	number, err := unix.IoctlGetUint32(fd, unix.TIOCGPTN)
	kit.Must(t, err)
	device, err = os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0)
	kit.Must(t, err)
	return terminal, device
}

func (s *terminalShell) press(keys string) {
	s.t.Helper()
	_, err := s.terminal.WriteString(keys)
	kit.Must(s.t, err)
}

// escapeSequence matches those that set colours and modes.
var escapeSequence = regexp.MustCompile(`\x1b(\[[0-9;?]*[a-zA-Z]|\(B)|\x0f`)

// await reads until the output matches a pattern, and returns the submatches.
func (s *terminalShell) await(pattern string) []string {
	s.t.Helper()
	wanted := regexp.MustCompile(pattern)
	kit.Must(s.t, s.terminal.SetReadDeadline(time.Now().Add(kit.Patience)))
	buffer := make([]byte, 4096)
	for !wanted.MatchString(s.unread) {
		n, err := s.terminal.Read(buffer)
		if err != nil {
			s.t.Fatalf("waiting for %s: %v, after:\n%q", pattern, err, s.unread)
		}
		s.unread = escapeSequence.ReplaceAllString(s.unread+string(buffer[:n]), "")
	}
	match := wanted.FindStringSubmatch(s.unread)
	s.unread = s.unread[wanted.FindStringIndex(s.unread)[1]:]
	return match
}

// checkLine types a line with tabs, and compares the words that the shell would then pass, joined by |.
func (s *terminalShell) checkLine(typed, want string) {
	s.t.Helper()
	const toStartOfLine = "\x01"
	s.press(typed + toStartOfLine + `printf '%s|' BEGIN ` + "\x05" + " END\r")
	got := s.await(`(?s)BEGIN\|[^|]*bfsd\|(.*?)\|END\|.*prompt> `)[1]
	// zsh removes the slash after a directory when a space follows.
	if strings.TrimSuffix(got, "/") != want {
		s.t.Errorf("%q is completed to %q, want %q", typed, got, want)
	}
}

func TestCompletionInRealShells(t *testing.T) {
	tier.Long(t)
	const hostile = "x $(touch ran) `touch ran` ;'\"*&.toml"
	dir := t.TempDir()
	for _, file := range []string{"my file.toml", hostile, "data.txt", "data dir/inner.toml", "plain.txt"} {
		kit.Write(t, filepath.Join(dir, file), "", 0o644)
	}
	for shell, line := range map[string]string{
		"bash": "source <(bfsd completion bash)",
		"zsh":  "compinit -u -D; source <(bfsd completion zsh)",
		"fish": "bfsd completion fish | source",
	} {
		t.Run(shell, func(t *testing.T) {
			s := startShell(t, shell, testbin.Bfsd(t), dir, line)
			for _, tt := range []struct{ typed, want string }{
				{"bfsd sna\tres\t", "snapshot|restore"},
				{"~/bfsd sna\t", "snapshot"},
				{"bfsd help sna\tcr\t", "help|snapshot|create"},
				{"bfsd gateway --ne\t", "gateway|--netns"},
				{"bfsd gateway --nfs 127.0.0.1:2049 --rpcbind se\t", "gateway|--nfs|127.0.0.1:2049|--rpcbind|serve"},
				{"bfsd up --dir=a --durability=m\t", "up|--dir=a|--durability=memory"},
				{"bfsd completion z\t", "completion|zsh"},
				{"bfsd status --config my\t--js\t", "status|--config|my file.toml|--json"},
				{"bfsd status --config=my\t", "status|--config=my file.toml"},
				{"bfsd status --config my\\ f\t", "status|--config|my file.toml"},
				{"bfsd status --config 'my f\t", "status|--config|my file.toml"},
				{"bfsd status --config data\\ \tin\t", "status|--config|data dir/inner.toml"},
				{"bfsd status --config x\t--js\t", "status|--config|" + hostile + "|--json"},
				{"bfsd up --dir da\t", "up|--dir|data dir"},
				{"bfsd up --dir=da\t", "up|--dir=data dir"},
				// Nothing is offered in these.
				{"bfsd up --dir pla\t", "up|--dir|pla"},
				{"bfsd snapshot create pla\t", "snapshot|create|pla"},
				{"bfsd init --confi\t", "init|--confi"},
				{"bfsd log-pol\t", "log-pol"},
			} {
				s.checkLine(tt.typed, tt.want)
			}
			s.press("bfsd gateway --config \"$(touch ran)\" --n\t")
			s.await(`(?s)--netns.*--nfs\b`)
			if _, err := os.Stat(filepath.Join(dir, "ran")); err == nil {
				t.Error("completion has run a file's name, or a part of the line")
			}
		})
	}
}

// checkInstalledCompletion has each shell find its script below a package's prefix by itself.
func checkInstalledCompletion(t *testing.T, prefix, zshDir string) {
	t.Helper()
	const loader = "/usr/share/bash-completion/bash_completion"
	_, err := os.Stat(loader)
	prereq.Installed(t, "bash-completion", err)
	for shell, line := range map[string]string{
		"bash": "XDG_DATA_DIRS=$PWD/share; source " + loader,
		"zsh":  "fpath=($PWD/share/zsh/" + zshDir + " $fpath); compinit -u -D",
		"fish": "set fish_complete_path $PWD/share/fish/vendor_completions.d",
	} {
		t.Run(shell, func(t *testing.T) {
			startShell(t, shell, filepath.Join(prefix, "bin/bfsd"), prefix, line).checkLine("bfsd sna\tres\t", "snapshot|restore")
		})
	}
}
