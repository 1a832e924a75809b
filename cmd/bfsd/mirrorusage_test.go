package main

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"bfsd/internal/base/exit"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/scrape"
	"bfsd/internal/test/tier"
)

func TestWrongUsesOfAMirrorAreRefused(t *testing.T) {
	tier.Slow(t)
	t.Chdir(initCluster(t))
	kit.Must(t, os.Mkdir("empty", 0o700))
	for _, test := range []struct {
		line string
		code int
		says string
	}{
		{"mirror", exit.Usage, "--dir"},
		{"mirror --dir m --every 10", exit.Usage, "--every"},
		{"mirror --dir m --every 10ms", exit.Usage, "1s or more"},
		{"mirror --dir m --every=-1m", exit.Usage, "--every"},
		{"mirror --dir m --every 1m --discard 0123", exit.Usage, "single run"},
		{"mirror --dir m --discard 0123", exit.Usage, "does not name"},
		{"mirror --dir m --status 127.0.0.1:0", exit.Usage, "needs --every"},
		{"mirror --dir m --every 1m --status " + listenOn(t), exit.PortBusy, "the port is taken"},
		{"mirror --dir m --every 1m --config none.toml", exit.Failure, "none.toml"},
		{"mirror --dir m --every 1m --key lost-key", exit.Failure, "lost-key"},
		{"mirror --dir m --key gateway-100/key", exit.Failure, "is no backup"},
		{"mirror --dir replica-0", exit.Failure, "has other files"},
		{"backup create --output out --trust cluster.toml", exit.Usage, "--mirror"},
		{"backup create --output out --no-trust", exit.Usage, "--mirror"},
		{"fsck --id 0 --no-trust", exit.Usage, "--no-trust"},
		{"backup create --output out --mirror m --newest", exit.Usage, "--newest"},
		{"backup create --output out --mirror m --stopped 0", exit.Usage, "--stopped"},
		{"backup create --output out --mirror empty", exit.Failure, "empty"},
		{"backup create --output out --mirror m --dir d", exit.Usage, "--dir"},
		{"fsck --mirror m --dir d", exit.Usage, "--dir"},
		{"fsck", exit.Usage, "--id"},
		{"fsck --id 0 --mirror m", exit.Usage, "--mirror"},
		{"fsck --id 0 --trust cluster.toml", exit.Usage, "--trust"},
		{"fsck --mirror empty --trust cluster.toml", exit.Failure, "empty"},
		{"fsck --mirror missing", exit.Failure, "missing"},
	} {
		if code, out, errs := cliRun(t, strings.Fields(test.line)...); code != test.code || !strings.Contains(errs, test.says) {
			t.Errorf("bfsd %s exits with %d, want %d, and this to say %q:\n%s%s", test.line, code, test.code, test.says, out, errs)
		}
	}
	if _, err := os.Stat("out"); err == nil {
		t.Error("a refused export has left an archive")
	}
}

func TestTheGaugesOfAMirrorShowWhatItsHeadKnows(t *testing.T) {
	const head = `{"format":1,"refused":true,"damaged":4096}`
	dir := t.TempDir()
	registry := prometheus.NewRegistry()
	registry.MustRegister(mirrorGauges(dir, new(atomic.Bool))...)
	for _, want := range []string{"+Inf 0 0", "+Inf 4096 1"} {
		m := scrape.Gather(t, registry)
		got := fmt.Sprint(m.Value("bfsd_mirror_age_seconds"), m.Value("bfsd_mirror_damaged_bytes"), m.Value("bfsd_mirror_refused"))
		if got != want {
			t.Errorf("the gauges are %s, want %s", got, want)
		}
		kit.Write(t, filepath.Join(dir, "head"), fmt.Sprintf("%x\n%s", sha256.Sum256([]byte(head)), head), 0o600)
	}
}
