package conformance

import (
	"flag"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"bfsd/internal/test/kernelclient"
	"bfsd/internal/test/tier"
)

// Without BFSD_LONG_TESTS only a random part of the matrices runs: a sixteenth of the cases, and a 64th if the client caches nothing or
// forgets it, which takes four times as long for a case. The long form runs all cases, but without caches an eighth of those that open no
// files: caches matter most there.
const share, shareCold, shareColdLong = 16, 64, 8

// share42 is share for the smaller matrices of version 4.2.
const share42 = 4

var seedFlag = flag.Uint64("seed", 0, "repeat the run with this seed; 0 means a random one")

// seed returns the seed for everything random in a test.
func seed(t *testing.T) uint64 {
	t.Helper()
	n := *seedFlag
	for n == 0 {
		n = rand.Uint64()
	}
	t.Logf("-seed %d", n)
	return n
}

// TestKernelMount runs all checks on a kernel mount of an unreplicated server. The file system is the same as behind replicas,
// but faster. The short form runs some checks on the newest kernel only, and most only on the other.
func TestKernelMount(t *testing.T) {
	tier.Long(t)
	t.Run("by this machine's kernel or Linux 6.1", func(t *testing.T) { checkMount(t, kernelclient.Auto) })
	t.Run("by the newest kernel", func(t *testing.T) { checkMount(t, kernelclient.VM) })
}

func checkMount(t *testing.T, kernel kernelclient.Kind) {
	c := plainSite(t, kernel)
	const older, newest, both = 1, 2, 3
	for _, part := range []struct {
		name  string
		short int // the kernels of the short form
		check func(t *testing.T)
	}{
		{"POSIX", older, func(t *testing.T) { c.checkMatrices(t, share) }},
		{"POSIX without caches", older, func(t *testing.T) { c.withoutCaches().checkMatrices(t, shareCold) }},
		{"POSIX by a client that forgets names", newest, func(t *testing.T) { c.forgetful().checkMatrices(t, shareCold) }},
		{"file I/O", older, func(t *testing.T) { c.checkFileIO(t) }},
		{"open files", newest, func(t *testing.T) { c.checkSpecials(t, openSpecials) }},
		{"special", older, func(t *testing.T) { c.checkSpecials(t, specials) }},
		{"programs of the mount", older, func(t *testing.T) { c.checkExecution(t) }},
		{"read-only mount", older, func(t *testing.T) { c.checkReadOnly(t) }},
		{"full file system", older, func(t *testing.T) { c.checkFull(t) }},
		{"random", both, func(t *testing.T) { c.checkRandom(t, rounds(20)) }},
		{"version 4.2", both, func(t *testing.T) { c.check42(t) }},
	} {
		if long() || part.short == both || (part.short == newest) == (kernel == kernelclient.VM) {
			t.Run(part.name, part.check)
		}
	}
}

// check42 checks extended attributes, holes and copies.
func (c *client) check42(t *testing.T) {
	warm, cold := c.by42("warm42", serverPort), c.by42("cold42", serverPort)
	cold.forgets = true // otherwise the client answers with the attributes that it has set
	t.Run("POSIX", func(t *testing.T) { warm.checkMatrices(t, share42) })
	t.Run("POSIX by a client that forgets", func(t *testing.T) { cold.checkMatrices(t, share) })
	t.Run("file I/O", warm.checkFileIO)
	t.Run("random", func(t *testing.T) { warm.checkRandom(t, rounds(20)) })
}

// rounds is the number of rounds of a test with random scripts.
func rounds(inLongForm int) int {
	if long() {
		return inLongForm
	}
	return 1
}

// matrix is a set of cases that are not random.
type matrix struct {
	name  string
	cases func() []Case
}

// matrices42 need NFS version 4.2.
var matrices42 = []matrix{{"extended attributes", xattrCases}, {"holes", holeCases}, {"copies", copyCases}}

// matrices are for every version.
var matrices = []matrix{
	{"paths", pathErrors},
	{"files", filePermissions},
	{"special files", specialPermissions},
	{"directories", directoryPermissions},
	{"prefixes", prefixPermissions},
	{"sticky", sticky},
	{"chown", chownCases},
	{"chmod", chmodCases},
	{"set-id", setIDCases},
	{"new objects", newObjects},
	{"sizes", sizeCases},
	{"utimens", utimensCases},
	{"rename", renameCases},
	{"link", linkCases},
	{"remove", removeCases},
	{"open", openCases},
	{"open by permission", openPermissions},
	{"symlink", symlinkCases},
	{"times", timeCases},
}

func (c *client) checkMatrices(t *testing.T, share int) {
	met := make([]int, len(c.known))
	draw := rand.New(rand.NewPCG(seed(t), 0))
	all := matrices
	if c.extended {
		all = matrices42
	}
	for _, matrix := range all {
		t.Run(matrix.name, func(t *testing.T) {
			start, share := time.Now(), share
			switch opens := matrix.name == "files" || strings.HasPrefix(matrix.name, "open"); {
			case long() && (share != shareCold || opens):
				share = 1
			case long():
				share = shareColdLong
			}
			var cases []Case
			for _, one := range matrix.cases() {
				if draw.IntN(share) == 0 {
					cases = append(cases, one)
				}
			}
			c.check(t, cases, met)
			t.Logf("%d cases in %v", len(cases), time.Since(start).Round(time.Millisecond))
		})
	}
	for i, d := range differences {
		if met[i] == 0 && long() && share != shareCold && !c.extended && !t.Failed() {
			t.Errorf("known difference does not occur: %s", d.Reason)
		}
	}
}
