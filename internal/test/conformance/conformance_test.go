package conformance

import (
	"flag"
	"math/rand/v2"
	"testing"
	"time"

	"bfsd/internal/test/kernelclient"
	"bfsd/internal/test/tier"
)

// A mount runs a random part of the matrices: a 48th of the cases, and a 256th if the client caches nothing or forgets it, which
// takes four times as long for a case. An exhaustive client runs all cases with its caches, and a 32nd without.
const share, shareCold, shareColdLong = 48, 256, 32

var exhaustive = flag.Bool("exhaustive", false, "in the third tier, run all cases on every mount, also without caches: many hours")

// share42 is share for the smaller matrices of version 4.2.
const share42 = 12

// seed returns the seed for everything random in a test.
func seed(t *testing.T) uint64 {
	t.Helper()
	return tier.Seed(t, tier.Drawn(t))
}

// TestKernelMount runs all checks on a kernel mount of an unreplicated server. The file system is the same as behind replicas,
// but faster. The short form runs some checks on the newest kernel only, and most only on the other.
func TestKernelMount(t *testing.T) {
	tier.Check(t)
	for _, mount := range []struct {
		name    string
		kernel  kernelclient.Kind
		version version
		tier    func(testing.TB)
	}{
		{"NFS 4.2 by this machine's kernel or Linux 6.1", kernelclient.Auto, version42, tier.Check},
		{"NFS 4.1 by this machine's kernel or Linux 6.1", kernelclient.Auto, version41, tier.Hours},
		{"NFS 3 by this machine's kernel or Linux 6.1", kernelclient.Auto, version3, tier.Hours},
		{"NFS 4.2 by the newest kernel", kernelclient.VM, version42, tier.Hours},
		{"NFS 4.1 by the newest kernel", kernelclient.VM, version41, tier.Hours},
		// By version 3, Linux creates files differently since 6.10.
		{"NFS 3 by the newest kernel", kernelclient.VM, version3, tier.Long},
	} {
		t.Run(mount.name, func(t *testing.T) {
			mount.tier(t)
			checkMount(t, mount.kernel, mount.version)
		})
	}
}

func checkMount(t *testing.T, kernel kernelclient.Kind, v version) {
	c := plainSite(t, kernel, v)
	usual := kernel == kernelclient.Auto && v == version42
	c.exhaustive = long() && (usual || *exhaustive)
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
		{"random", both, func(t *testing.T) { c.checkRandom(t, rounds(3)) }},
	} {
		if long() || part.short == both || (part.short == newest) == (kernel == kernelclient.VM) {
			t.Run(part.name, part.check)
		}
	}
	if v == version42 || kernel == kernelclient.VM && !long() { // once for each kernel
		t.Run("version 4.2", c.check42)
	}
}

// check42 checks extended attributes, holes and copies.
func (c *client) check42(t *testing.T) {
	warm, cold := c.by42("warm42", serverPort), c.by42("cold42", serverPort)
	cold.forgets = true // otherwise the client answers with the attributes that it has set
	t.Run("POSIX", func(t *testing.T) { warm.checkMatrices(t, share42) })
	t.Run("POSIX by a client that forgets", func(t *testing.T) { cold.checkMatrices(t, share) })
	t.Run("file I/O", warm.checkFileIO)
	t.Run("random", func(t *testing.T) { warm.checkRandom(t, rounds(3)) })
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

// sample returns one in share of the cases, rounded up, in random order.
func sample(draw *rand.Rand, cases []Case, share int) []Case {
	draw.Shuffle(len(cases), func(i, j int) { cases[i], cases[j] = cases[j], cases[i] })
	return cases[:(len(cases)+share-1)/share]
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
			switch {
			case c.exhaustive && (share != shareCold || *exhaustive):
				share = 1
			case c.exhaustive:
				share = shareColdLong
			}
			cases := sample(draw, matrix.cases(), share)
			c.check(t, cases, met)
			t.Logf("%d cases in %v", len(cases), time.Since(start).Round(time.Millisecond))
		})
	}
	for i, d := range differences {
		if met[i] == 0 && c.exhaustive && share != shareCold && !c.extended && !t.Failed() {
			t.Errorf("known difference does not occur: %s", d.Reason)
		}
	}
}
