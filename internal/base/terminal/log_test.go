package terminal

import (
	"strings"
	"testing"
)

func TestAWarningIsOneHarmlessLine(t *testing.T) {
	var out strings.Builder
	log := Warnings(&out).With("file", "a\x1b[2J\nb")
	log.Info("opened")
	log.Warn("others can read it", "mode", 644)
	log.Warn("others can read it", "mode", 644)
	if want := `bfsd: others can read it (file: $'a\x1b[2J\x0ab', mode: 644)` + "\n"; out.String() != want {
		t.Errorf("got %q, want %q", &out, want)
	}
}
