package e2e

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/kernelclient"
	"bfsd/internal/test/prereq"
	"bfsd/internal/test/tier"
)

// quotaUse is an export or a directory in bfsd quota show --json.
type quotaUse struct {
	Path         string
	Bytes, Files uint64
	Held         uint64 `json:"snapshot_bytes"`
	BytesMax     uint64 `json:"bytes_max"`
	FilesMax     uint64 `json:"files_max"`
}

// quotas returns those of all exports and directories, once they are counted. An upgrade may begin a count.
func (c *cluster) quotas() []quotaUse {
	c.T.Helper()
	var shown struct {
		Counting             bool
		Exports, Directories []quotaUse
	}
	harness.Await(c.T, "the end of the count", func() bool {
		shown.Exports, shown.Directories = nil, nil
		c.decode("quota show", &shown)
		return !shown.Counting
	}, func() string { return fmt.Sprint(shown) })
	return slices.Concat(shown.Exports, shown.Directories)
}

func (c *cluster) quotaOf(dir string) quotaUse {
	c.T.Helper()
	all := c.quotas()
	i := slices.IndexFunc(all, func(q quotaUse) bool { return q.Path == dir })
	if i < 0 {
		c.T.Fatalf("%s has no quota: %+v", dir, all)
	}
	return all[i]
}

// quotaEqualsDu compares a quota's sums with a scan of the files, without the exports below it.
func (c *cluster) quotaEqualsDu(dir string, exportsBelow ...string) {
	c.T.Helper()
	var du duReport
	c.decode("du "+dir, &du)
	want := du.Total
	for _, export := range exportsBelow {
		c.decode("du "+export, &du)
		want.Live -= du.Total.Live
		want.Files -= du.Total.Files
	}
	if got := c.quotaOf(dir); got.Bytes != want.Live || got.Files != want.Files {
		c.T.Errorf("the quota is %+v, but bfsd du finds %d bytes and %d files", got, want.Live, want.Files)
	}
}

// mountUncached mounts a directory so that other gateways' changes show at once.
func (c *cluster) mountUncached(guest *kernelclient.Guest, version, port int, dir string) string {
	c.T.Helper()
	mnt, err := guest.Mount(c.T.Context(), kernelclient.MountOptions{
		Server: c.Host(), Port: port, Version: version, Export: dir,
		Extra: []string{"nosharecache", "lookupcache=none", "actimeo=0"},
	})
	c.must(err)
	return mnt
}

// dfEqualsQuota compares df on a mount with the quota of bytes that it should show.
func (c *cluster) dfEqualsQuota(guest *kernelclient.Guest, mnt, dir string) {
	c.T.Helper()
	const block = 1 << 20 // Linux rounds the size and the free space up to its largest transfer
	quota := c.quotaOf(dir)
	size := max(quota.BytesMax, quota.Bytes)
	want := fmt.Sprint((size+block-1)/block, (size-quota.Bytes+block-1)/block)
	got := strings.Fields(harness.RunScript(c.T, guest, "df -m --output=size,avail "+mnt+" | tail -n 1"))
	if strings.Join(got, " ") != want {
		c.T.Errorf("df shows %s MiB in all and free, want %s for %+v", got, want, quota)
	}
}

// quotaJobs each need more than 2 MiB in their working directory. $tree is local, and $outside is a
// copy of it on the server, without a quota.
var quotaJobs = []struct {
	name, run string
	refused   string // must hold after the refusal
	again     string // default: run
	finished  string
}{
	{
		name: "cp", run: "cp -r $tree copy",
		refused:  "test -s copy/large; cmp -n $(stat -c %s copy/large) $tree/large copy/large",
		again:    "rsync -r --append $tree/ copy", // trusts the bytes that cp has left
		finished: "diff -r $tree copy",
	},
	{
		name: "mv-file", run: "mv $outside/large .",
		refused:  "test ! -e large; diff -r $tree $outside; stat -c %i $outside/large >/mnt/inode",
		finished: "cmp $tree/large large; test ! -e $outside/large; test $(stat -c %i large) = $(cat /mnt/inode)",
	},
	{
		name: "mv-directory", run: "mv $outside moved",
		refused:  "diff -r $tree $outside",
		again:    "rm -r moved; mv $outside moved",
		finished: "diff -r $tree moved; test ! -e $outside",
	},
	{
		name: "rsync", run: "rsync -a $tree/ copy",
		refused:  "test ! -e copy/large",
		finished: "diff -r $tree copy",
	},
	{
		name: "git", run: "git init -q --bare --template= .; git --git-dir . --work-tree $tree add -A",
		refused:  "git fsck",
		finished: "git fsck; git show :large | cmp $tree/large; git show :small | cmp $tree/small",
	},
}

// Each job meets its directory's quota at one gateway, and finishes at the other once the quota is
// raised. The gateway that did not write checks the files.
func TestJobsFinishAfterTheirDirectorysQuotaIsRaised(t *testing.T) {
	tier.Long(t)
	prereq.Program(t, "rsync")
	prereq.Program(t, "git")
	takeTurn(t)
	c := newCluster(harness.NewSite(t)).init("--gateways", "first,second").start()
	secondPort := c.gatewayAt(1, c.program, "gateway")
	guest := c.Guest()
	harness.RunScript(t, guest, "mkdir /mnt/tree; cd /mnt/tree; head -c 3150111 /dev/urandom >large; seq 3000 >small")

	for _, version := range []int{4, 3} {
		first, second := c.MountBy(version, guest, harness.Port), c.mountUncached(guest, version, secondPort, "/")
		firstAgain := c.mountUncached(guest, version, harness.Port, "/")
		for _, job := range quotaJobs {
			dir := fmt.Sprint("/", job.name, version)
			in := func(mnt, script string) string {
				t.Helper()
				return harness.RunScript(t, guest, fmt.Sprintf("tree=/mnt/tree outside=%[1]s-outside; cd %[1]s\n%s", mnt+dir, script))
			}
			harness.RunScript(t, guest, fmt.Sprintf("mkdir %[1]s; cp -r /mnt/tree %[1]s-outside", first+dir))
			c.bfsd("quota set --max-bytes 2MiB --dir", dir)

			says(t, in(first, "! ("+job.run+") 2>&1"), "quota exceeded")
			in(second, job.refused)
			if quota := c.quotaOf(dir); quota.Bytes > quota.BytesMax {
				t.Errorf("the quota is exceeded: %+v", quota)
			}
			c.dfEqualsQuota(guest, second+dir, dir)

			c.bfsd("quota set --max-bytes 8MiB --dir", dir)
			in(second, cmp.Or(job.again, job.run))
			in(firstAgain, job.finished)
			c.dfEqualsQuota(guest, first+dir, dir)
			c.quotaEqualsDu(dir)
		}
	}
	c.AwaitEqualRoots(c.dir)
}

// The test acts as csi-driver-nfs does. Its controller makes and removes a volume's directory in a
// mount of the class's share, and each node mounts that directory alone.
func TestAMountedVolumeHasTheSizeOfItsClass(t *testing.T) {
	tier.Long(t)
	takeTurn(t)
	c := newCluster(harness.NewSite(t)).init("--gateways", "first,second").start()
	secondPort := c.gatewayAt(1, c.program, "gateway")
	guest := c.Guest()
	run := func(script string) string {
		t.Helper()
		return harness.RunScript(t, guest, script)
	}
	write := func(file string, mib int) string {
		return fmt.Sprintf("dd if=/dev/zero of=%s bs=1M count=%d conv=fsync 2>&1", file, mib)
	}
	run("mkdir -p " + c.Mount(guest, harness.Port) + "/volumes/2mi/pvc-earlier")
	c.bfsd("quota set --each /volumes/2mi --max-bytes 2MiB")
	share := c.mountUncached(guest, 4, harness.Port, "/volumes/2mi")
	run("mkdir -m 777 " + share + "/pvc-later")

	const earlier, later = "/volumes/2mi/pvc-earlier", "/volumes/2mi/pvc-later"
	mounts := map[string]string{
		earlier: c.mountUncached(guest, 3, harness.Port, earlier),
		later:   c.mountUncached(guest, 4, secondPort, later),
	}
	for dir, mnt := range mounts {
		c.dfEqualsQuota(guest, mnt, dir)
		run(write(mnt+"/fits", 1))
		says(t, run("! "+write(mnt+"/more", 2)), "quota exceeded")
	}

	c.bfsd("quota set --max-bytes 5MiB --dir", later)
	run(write(mounts[later]+"/more", 2))
	says(t, run("! "+write(mounts[earlier]+"/more", 2)), "quota exceeded")
	c.bfsd("quota set --max-bytes 3MiB --dir /volumes") // which the two exceed together
	if df := strings.Fields(run("df -m --output=size,avail " + mounts[later] + " | tail -n 1")); !slices.Equal(df, []string{"4", "0"}) {
		t.Errorf("df shows %v MiB in all and free, want the volume's own use, which is just over 3, and 0", df)
	}
	says(t, run("! "+write(mounts[later]+"/last", 1)), "quota exceeded")

	c.must(guest.Unmount(t.Context(), mounts[later]))
	run("rm -r " + share + "/pvc-later")
	if slices.ContainsFunc(c.quotas(), func(q quotaUse) bool { return q.Path == later }) {
		t.Error("the quota has outlived its volume")
	}
	c.quotaEqualsDu("/volumes")
	c.AwaitEqualRoots(c.dir)
}
