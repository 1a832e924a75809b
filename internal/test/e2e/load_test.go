package e2e

import (
	"context"
	"crypto/rand"
	_ "embed"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/kernelclient"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
)

// load is a script that works in a guest until the file $stop exists. It prints a line after each
// round, and nothing to standard error.
type load struct {
	s         *harness.Site
	guest     *kernelclient.Guest
	stopFile  string // not on the mount, whose cache would hide it for a while
	out, errs kit.Buffer
	ended     chan struct{}
	err       error // valid once it has ended
}

// rest is a load's pause after each round, in seconds. It leaves processor time to other tests.
func rest() string { return tier.Stretch("0.8", "0") }

// busy is no rest, for a fault that must meet calls in flight.
const busy = "0"

// startLoad returns after the first round. The script gets args as $1 and so on.
func startLoad(s *harness.Site, guest *kernelclient.Guest, script string, args ...string) *load {
	s.T.Helper()
	l := &load{s: s, guest: guest, stopFile: "/mnt/stop-" + rand.Text(), ended: make(chan struct{})}
	job := kernelclient.Job{Args: append([]string{"sh", "-euc", script, "load"}, args...), Env: []string{"stop=" + l.stopFile}}
	go func() {
		defer close(l.ended)
		ctx, cancel := context.WithTimeout(s.T.Context(), s.Lifetime())
		defer cancel()
		var exit int
		exit, l.err = guest.Exec(ctx, job, &l.out, &l.errs)
		if l.err == nil && (exit != 0 || l.errs.String() != "") {
			l.err = fmt.Errorf("exit code %d: %s", exit, &l.errs)
		}
	}()
	l.awaitRounds(1)
	return l
}

func (l *load) rounds() int { return strings.Count(l.out.String(), "\n") }

func (l *load) hasEnded() bool {
	select {
	case <-l.ended:
		return true
	default:
		return false
	}
}

// awaitRounds waits until n more rounds have ended.
func (l *load) awaitRounds(n int) {
	l.s.T.Helper()
	want := l.rounds() + n
	harness.Await(l.s.T, "the load to go on", func() bool {
		if l.hasEnded() {
			harness.InTime(l.s.T, l.err)
			l.s.T.Fatalf("the load has ended early: %v", l.err)
		}
		return l.rounds() >= want
	}, l.guest.Threads)
}

// stop waits for the current round, and returns the number of rounds.
func (l *load) stop() int {
	l.s.T.Helper()
	harness.RunScript(l.s.T, l.guest, ": >"+l.stopFile)
	harness.Await(l.s.T, "the load to end", l.hasEnded, l.guest.Threads)
	harness.InTime(l.s.T, l.err)
	if l.err != nil {
		l.s.T.Fatalf("the load has failed: %v", l.err)
	}
	return l.rounds()
}

//go:embed testdata/churn.py
var churnScript string

// startChurn makes, renames and removes names in a new directory.
func startChurn(s *harness.Site, guest *kernelclient.Guest, dir string, threads int, rest string) *load {
	s.T.Helper()
	return startLoad(s, guest, `mkdir $2; exec python3 -c "$@"`, churnScript, dir, strconv.Itoa(threads), rest)
}

//go:embed testdata/scatter.py
var scatterScript string

// startScattering writes and verifies scattered pages of a new file.
func startScattering(s *harness.Site, guest *kernelclient.Guest, path, rest string) *load {
	s.T.Helper()
	return startLoad(s, guest, `exec python3 -c "$@"`, scatterScript, path, rest)
}

// copies is a load that copies a part of Go's source again and again, each time into a new
// directory of the site's gateway.
type copies struct {
	*load
	mnt, tree, name string
}

func startCopies(s *harness.Site, guest *kernelclient.Guest, mnt, tree, name, rest string) *copies {
	s.T.Helper()
	tree = filepath.Join(goSource(s.T), tree)
	const script = `n=0; until [ -e $stop ]; do n=$((n+1)); cp -a $1 $2$n; echo; [ $3 = 0 ] || sleep $3
while [ -e $stop.hold ]; do : >$stop.held; sleep 0.1; done; done`
	return &copies{load: startLoad(s, guest, script, tree, mnt+"/"+name, rest), mnt: mnt, tree: tree, name: name}
}

// held calls do between two copies.
func (w *copies) held(do func()) {
	w.s.T.Helper()
	harness.RunScript(w.s.T, w.guest, fmt.Sprintf(": >%[1]s.hold; until [ -e %[1]s.held ]; do sleep 0.1; done", w.stopFile))
	do()
	harness.RunScript(w.s.T, w.guest, fmt.Sprintf("rm %[1]s.hold %[1]s.held", w.stopFile))
}

// compare compares the copies of a stopped load with the tree, byte for byte. It mounts again, by
// the same version, and shares no cached data with the first mount.
func (w *copies) compare() {
	w.s.T.Helper()
	harness.RunScript(w.s.T, w.guest, fmt.Sprintf(`set -- $(grep ' %s ' /proc/mounts)
again=$(mktemp -d); mount -i -t nfs -o $4,port=%d,nosharecache $1 $again
for n in $(seq %d); do diff -r --no-dereference %s $again/%s$n; done`, w.mnt, harness.Port, w.rounds(), w.tree, w.name))
}
