package e2e

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"bfsd/internal/core/fsop"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/testbin"
	"bfsd/internal/test/tier"
	"bfsd/replica/config"
	"bfsd/replica/wire"
)

// gatewayAt starts the cluster's nth gateway at the site, and returns its port. command ends with
// the word gateway, or with flags.
func (c *cluster) gatewayAt(n int, command ...string) (port int) {
	c.T.Helper()
	port = harness.Port + 10*n
	key := harness.KeyPath(c.dir, config.FirstGateway+wire.ClientID(n))
	args := slices.Concat(command[1:], []string{"--config", c.config(), "--key", key, "--nfs", c.Addr(port), "--status", c.Addr(port + 1)})
	c.Launch(c.Program(context.WithoutCancel(c.T.Context()), command[0], args...)).AwaitReady()
	return port
}

// Gateways of both releases serve while the replicas of release 0.4 are upgraded.
func TestListsComeWithAnUpgrade(t *testing.T) {
	tier.Long(t)
	takeTurn(t)
	needLists(t)
	c := newCluster(harness.NewSite(t))
	today := c.program
	c.program = testbin.Commit(t, release04)
	c.init("--gateways", "site,old,plain,admin").start()
	old, plain := c.gatewayAt(1, c.program, "gateway"), c.gatewayAt(2, today, "gateway")
	admin := c.gatewayAt(3, append(withAccounts(t), today, "gateway", "--manage-gids", "--nfs4-acl", "on")...)

	guest, mounts := c.Guest(), ""
	mount := func(name string, port int) (by4 string) {
		by4 = c.Mount(guest, port)
		mounts += fmt.Sprintf("%s3=%s; %[1]s4=%[3]s\n", name, c.MountBy(3, guest, port), by4)
		return by4
	}
	run := func(script string) {
		t.Helper()
		harness.RunScript(t, guest, teamUsers+mounts+script)
	}
	byOld := mount("old", old)
	mount("plain", plain)
	mount("admin", admin)
	run(`cd $old4; echo secret >f; mkdir d; echo >d/f; install -d -m 770 -g 2001 first; install -d -m 770 -g 2017 last`)

	const works = `for m in $plain3 $plain4 $admin3 $admin4; do
  max "cd \$(mktemp -dp $m/first); umask 027; mkdir d; seq 30000 >f; cp -p f g; cmp f g; stat --printf '%a ' d f g" | grep -x '750 640 640 '
done
`
	const noLists = `says 'not supported' setfacl -m u:1003:- $admin3/f
says 'not supported' nfs4_setfacl -a D::1003:r $admin4/f
`
	run(works + noLists + `denied max "echo >$admin4/last/early"`)

	for id := range 3 {
		c.restartAs(today, id)
		c.wait(id)
		if id == 1 { // each quorum has both releases
			run(works + noLists)
		}
	}

	reader := startLoad(c.Site, guest, keepCached, byOld+"/f")
	run(`eve "cat $old3/f $old3/d/f $old4/d/f $old4/f"`)
	c.restartAs(today, 3)
	harness.Await(t, "the new feature level", func() bool {
		levels := c.inForce()
		return fsop.Rules(slices.Min(levels[:])) >= fsop.RulesACL
	}, func() string { return fmt.Sprint(c.inForce()) })

	run(works + "umount $plain3 $plain4 $admin3 $admin4")
	mount("plain", plain)
	mount("admin", admin)
	run(`says 'not supported' nfs4_setfacl -a D::1003:r $plain4/f
nfs4_setfacl -a D::1003:r 2 $admin4/f; setfacl -m u:1003:-,d:g:3000:rw $plain3/d
test $(stat -c %a $admin4/f) = 644
denied eve cat $old4/f`)
	reader.awaitRounds(5) // the old gateway could have filled its cache again
	run(`for m in $old3 $old4 $plain4; do ann "cat $m/f; ls $m/d"; denied eve cat $m/f; denied eve ls $m/d; done
echo >$plain4/d/new; ben "echo >>$old4/d/new"`)
	// The gateway tries the level again within a second. A kernel would remember a refusal.
	root, client := c.MountLibrary(c.Addr(admin))
	last, err := client.Lookup(t.Context(), root, "last")
	c.must(err)
	harness.Await(t, "Max's 17th group to count", func() bool {
		_, err = client.As(1017, 1017).WriteFile(t.Context(), last.Object, "late", nil, 0o644)
		return err == nil
	}, func() string { return fmt.Sprint(err) })
	reader.stop()
	c.AwaitEqualRoots(c.dir)
}
