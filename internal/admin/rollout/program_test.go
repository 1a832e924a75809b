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

func TestRelease09DoesNotReplace010UnlessItIsNamed(t *testing.T) {
	withCluster(t, func(w *model) {
		nine, ten := modelProgram(9, 0), modelProgram(10, 0)
		for _, p := range []*program{nine, ten} {
			w.programs = []*program{p}
			kit.Must(t, w.deploy(Options{}))
			w.wantDeployed(4)
		}
		w.programs = []*program{nine}
		w.deploySaying(Options{}, "it has release 0.10, and this program is 0.9")
		w.wantDeployed(0)

		w.programs = []*program{nine, ten} // --program
		kit.Must(t, w.deploy(Options{}))
		w.wantDeployed(4)
	})
}

func TestRelease010RunsAtTheLevelOf09(t *testing.T) {
	withCluster(t, func(w *model) {
		w.level = 8
		d, m := w.load(Options{}), &member{role: roleReplica}
		for minor, runs := range map[int]bool{1: false, 8: false, 9: true, 10: true} {
			if err := d.checkLevel(m, release{0, minor}); (err == nil) != runs {
				t.Errorf("release 0.%d at level 8: %v", minor, err)
			}
		}
	})
}

func TestOnlyAnEarlierPackageIsToBeUpgraded(t *testing.T) {
	for _, c := range []struct {
		packaged string
		own      int
		earlier  bool
	}{{"0.9", 10, true}, {"0.10", 9, false}} {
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
