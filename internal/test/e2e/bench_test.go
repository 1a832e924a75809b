package e2e

import (
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"testing"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/testbin"
	"bfsd/internal/test/tier"
)

// An unprivileged user compares a cluster with an unreplicated server.
func TestBenchComparesTwoMounts(t *testing.T) {
	tier.Long(t)
	takeTurn(t)
	s := harness.NewSite(t)
	harness.StartUp(s, filepath.Join(t.TempDir(), "data"))
	plain := s.Start("plain", "--nfs", net.JoinHostPort(s.Host(), "13049"))
	g := s.Guest()
	prelude := fmt.Sprintf(`new=%s old=%s
export TMPDIR=/mnt/local
bench="setpriv --reuid 65534 --regid 65534 --clear-groups /mnt/program bench --scale 1 --runs 1"
`, s.Mount(g, harness.Port), s.Mount(g, 13049))
	expect := func(script string, texts ...string) {
		t.Helper()
		out := harness.RunScript(t, g, prelude+script)
		t.Log(out)
		for _, text := range texts {
			if !strings.Contains(out, text) {
				t.Errorf("%s\ndid not print %q", script, text)
			}
		}
	}
	expect("install " + testbin.Bfsd(t) + " /mnt/program; mkdir -m 777 $TMPDIR $new/u $old/u")
	expect(`$bench $new/u $old/u; test -z "$(find $new/u $old/u -mindepth 1)"`, "NFS 4.2 from", "times as long as")

	// Copy reads nothing, so only the verification can fetch these bytes from the server.
	expect(`fetched() { sed -n "\| $new |,\$p" /proc/self/mountstats | awk '$1 == "bytes:" { print $6; exit }'; }
before=$(fetched)
verified=$($bench --json --phases Copy $new/u | sed -n 's/.*"bytes": //p')
set -x; test $verified -gt 0; test $(($(fetched) - before)) -ge $verified`)

	expect(`for option in ro size=64k nr_inodes=20; do
  mkdir /mnt/$option; mount -t tmpfs -o $option none /mnt/$option
  if $bench --phases Copy /mnt/$option; then exit 1; fi
done`, "read-only file system; name a directory", "KiB are free", "inodes, and")

	// A hard mount waits for ever for a dead server, but the user need not.
	const start = `rm -f /mnt/log /mnt/pid
($bench --phases Copy --runs 1000 $old/u & echo $! >/mnt/pid; wait $! || echo "code $?") >/mnt/log 2>&1 &
until test -s /mnt/pid; do sleep 0.1; done
`
	const interrupt = "until grep -q 'interrupted\\|^code' /mnt/log; do kill $(cat /mnt/pid) || :; sleep 0.5; done\n"
	expect(start + `until grep -q 'run 1 of\|^code' /mnt/log; do sleep 0.1; done`)
	expect("cd $old; sleep infinity >/dev/null 2>&1 &")
	plain.Kill()
	// Linux keeps a process until its open files are closed, which needs the server or umount -f.
	// A process stays in the mount, so that umount only aborts the calls.
	expect(interrupt+`until grep -q ^code /mnt/log; do umount -f -c -i $old || :; sleep 0.5; done; cat /mnt/log`, "interrupted", "code 1\n")

	// Without an open file, the signals alone end it.
	expect(start+`until grep -qs '^State:.D' /proc/$(cat /mnt/pid)/task/*/status; do sleep 0.1; done
`+interrupt+`until grep -q ^code /mnt/log; do sleep 0.1; done; cat /mnt/log`, "interrupted", "code 1\n")
}
