package conformance

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/kernelclient"
)

// shareReadOnly is the part of the cases that runs in the short form; see share.
const shareReadOnly = 64

// readOnlyOpens opens alice's objects through a read-only mount of their directory, with every combination of flags.
func readOnlyOpens() []Case {
	var cases []Case
	for _, object := range objects {
		for _, mode := range []string{"0444", "0600", "0666"} {
			for _, user := range []string{"alice", "dave", "root"} {
				c := Case{Name: name("open", object.name, mode, "by", user), Steps: []string{"mkdir a 0755", "mkdir b 0777"}}
				c.Steps = append(c.Steps, made(object.make, "b/x")...)
				c.Steps = append(c.Steps, "lchown b/x 1001 2001", "chmod b/x "+mode, "via 1")
				for _, access := range []string{"r", "w", "rw"} {
					for _, more := range []string{"", "|creat", "|creat|excl", "|trunc", "|creat|trunc", "|creat|append", "|directory"} {
						c.Steps = append(c.Steps, fmt.Sprintf("%s: open 1 b/x %s|nonblock%s 0640", user, access, more), "closeall", "get b/x")
					}
				}
				cases = append(cases, c)
			}
		}
	}
	return cases
}

// checkReadOnlyExport makes the files that a replica serves itself read-only, and compares opening them with a read-only mount of the
// local file system.
func (c *client) checkReadOnlyExport(t *testing.T, dir string, own int) {
	s := harness.Site{T: t, Network: c.network}
	s.ReplaceExports(dir, `
[[export]]
path = "/"
read_only = true
front_ends = ["replica-2"]
`+harness.Guests+`
[[export]]
path = "/"
front_ends = ["gateway", "second"]
`+harness.Guests)

	ro := c.forgetful()
	ro.mount = ro.mountServer("nosharecache") + "/read-only"
	ro.more = []string{ro.mountWith(kernelclient.MountOptions{Port: own, Extra: []string{"nosharecache"}}) + "/read-only"}
	ro.readOnly = "/mnt/read-only"
	ro.script(fmt.Sprintf("mkdir %s %s; mount --bind %s %[2]s; mount -o remount,bind,ro %[2]s", ro.mount, ro.readOnly, ro.reference))
	ro.known = slices.Concat(ro.known, readOnlyDifferences)
	part := shareReadOnly
	if c.exhaustive {
		part = 1
	}
	cases := sample(rand.New(rand.NewPCG(seed(t), 0)), readOnlyOpens(), part)
	met := make([]int, len(ro.known))
	ro.check(t, cases, met)
	for i, d := range readOnlyDifferences {
		if met[len(met)-len(readOnlyDifferences)+i] == 0 && c.exhaustive && !t.Failed() {
			t.Errorf("known difference does not occur: %s", d.Reason)
		}
	}
}
