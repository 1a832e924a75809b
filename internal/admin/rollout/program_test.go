package rollout

import (
	"strings"
	"testing"

	"bfsd/internal/test/kit"
)

// As text, 0.10 comes before 0.9, and as a fraction it is 0.1.
func TestReleasesAreOrderedByTheirNumbers(t *testing.T) {
	ordered := []string{"0.1", "0.2", "0.9", "0.10", "0.11", "1.0"}
	read := func(number string) release {
		return releaseIn("bfsd " + number + " (unknown, go), protocol versions 2 to 8")
	}
	for i, a := range ordered {
		if got := read(a).String(); got != a {
			t.Errorf("release %s is printed as %s", a, got)
		}
		for j, b := range ordered {
			if got := read(a).before(read(b)); got != (i < j) {
				t.Errorf("%s is before %s: %v", a, b, got)
			}
		}
	}
}

func TestAnEarlierReleaseDoesNotReplaceALaterUnlessItIsNamed(t *testing.T) {
	withCluster(t, func(w *model) {
		earlier, later := modelProgram(11, 1), modelProgram(12, 0)
		for _, p := range []*program{earlier, later} {
			w.programs = []*program{p}
			kit.Must(t, w.deploy(Options{}))
			w.wantDeployed(4)
		}
		w.programs = []*program{earlier}
		w.deploySaying(Options{}, "it has release 0.12, and this program is 0.11")
		w.wantDeployed(0)

		w.programs = []*program{earlier, later} // --program
		kit.Must(t, w.deploy(Options{}))
		w.wantDeployed(4)
	})
}

func TestOnlyAnEarlierPackageIsToBeUpgraded(t *testing.T) {
	for _, c := range []struct {
		packaged string
		own      int
		earlier  bool
	}{{"0.11", 12, true}, {"0.12", 11, false}} {
		withCluster(t, func(w *model) {
			w.programs = []*program{modelProgram(c.own, 0)}
			w.says("desk", "packaged", "yes", "version", "bfsd "+c.packaged)
			kit.Must(t, w.deploy(Options{DryRun: true}))
			if strings.Contains(w.log.String(), "upgrade it with dpkg") != c.earlier {
				w.failf("the package has release %s, and this program 0.%d", c.packaged, c.own)
			}
		})
	}
}

func TestTheFirstReleasesAreKnownByTheirProtocolVersions(t *testing.T) {
	for version, want := range map[string]string{
		"bfsd (devel) (unknown, go), protocol version 2\n":     "0.1",
		"bfsd 22e4d6d (22e4d6d, go), protocol versions 2 to 4": "0.2",
	} {
		if got := releaseIn(version); got == nil || got.String() != want {
			t.Errorf("%q is release %v, want %s", version, []int(got), want)
		}
	}
}
