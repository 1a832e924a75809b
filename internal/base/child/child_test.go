package child

import (
	"bytes"
	"os/exec"
	"strings"
	"testing"
	"time"

	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
)

func start(t *testing.T, script string, log *bytes.Buffer) *Process {
	t.Helper()
	p, err := Start("the child", exec.Command("sh", "-c", script), log)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func TestStop(t *testing.T) {
	tier.Slow(t)
	for _, tt := range []struct{ name, script, want string }{
		{"well", "trap 'exit 0' TERM; echo ready; while :; do sleep 0.01; done", ""},
		{"badly", "trap 'echo no room >&2; exit 3' TERM; echo ready; while :; do sleep 0.01; done", "exit status 3"},
		{"never", "trap '' TERM; echo ready; while :; do sleep 0.01; done", "was killed"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			p := start(t, tt.script, &bytes.Buffer{})
			for p.LastWords(1) != "ready" { // it ignores or handles the signal from then on
				time.Sleep(time.Millisecond)
			}
			grace := kit.Patience
			if tt.name == "never" {
				grace = 2 * time.Second
			}
			err := p.Stop(grace)
			if (err == nil) != (tt.want == "") || err != nil && !strings.Contains(err.Error(), tt.want) {
				t.Errorf("%v, want %q", err, tt.want)
			}
			if p.Running() == nil {
				t.Error("it still runs")
			}
		})
	}
}

// The end of the output is kept, and the log gets all of it.
func TestOutput(t *testing.T) {
	var log bytes.Buffer
	p := start(t, "seq 1 20000; echo last >&2", &log)
	if err := p.Wait(time.Minute); err != nil {
		t.Fatal(err)
	}
	if got := p.LastWords(2); got != "20000\nlast" {
		t.Errorf("the last words are %q", got)
	}
	if lines := bytes.Count(log.Bytes(), []byte("\n")); lines != 20001 || len(p.output.end) != keptBytes {
		t.Errorf("the log has %d lines, and %d bytes are kept", lines, len(p.output.end))
	}
	if err := p.Stop(0); err == nil || !strings.Contains(err.Error(), "has ended (exit status 0)") {
		t.Errorf("stopping it afterwards: %v", err)
	}
}
