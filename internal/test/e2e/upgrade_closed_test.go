package e2e

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"bfsd/fsstate/fsop"
	"bfsd/internal/base/exit"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/kernelclient"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/releases"
	"bfsd/internal/test/testbin"
	"bfsd/internal/test/tier"
	"bfsd/replica/config"
)

// keepAppending appends to a file that only its owner may write, as the user $2. The file stays open,
// and each round leaves bytes in the client's cache, which a refusal would drop.
const keepAppending = `exec setpriv --reuid $2 --regid $2 --clear-groups python3 -c '
import os, sys, time
file, n = os.open(sys.argv[1], os.O_CREAT | os.O_WRONLY, 0o600), 0
while not os.path.exists(os.environ["stop"]):
    os.fsync(file)
    os.write(file, b"".join(b"%d\n" % i for i in range(n + 1, n + 1001)))
    n += 1000
    os.write(1, b"\n")
    time.sleep(0.1)
os.close(file)' $1`

// appendedPerRound is how many lines a round of keepAppending writes. They count as those of seq do.
const appendedPerRound = 1000

var (
	keepingCommand   = regexp.MustCompile(`(?m)\S+ export-policy upgrade .*--keep-hosts .*$`)
	admittingCommand = regexp.MustCompile(`admit_with=("[^"]*")`)
)

// runPrinted runs a command that bfsd has printed, in the operator's directory.
func (c *cluster) runPrinted(command string) string {
	c.T.Helper()
	cmd := c.Program(c.T.Context(), "sh", "-euc", fmt.Sprintf("bfsd() { %s \"$@\"; }\n%s", c.program, command))
	cmd.Dir = c.dir
	return kit.Output(c.T, cmd)
}

// Release 0.11 serves every host that reaches a gateway. Its upgrade keeps the host that has mounted,
// with the rights of its root, and closes the gateway to the others.
func TestAnUpgradeClosesAGatewayAndKeepsItsMounts(t *testing.T) {
	tier.Check(t)
	takeTurn(t)
	c := newCluster(harness.NewSite(t))
	today := c.program
	c.program = testbin.Commit(t, releases.Commit("0.11"))
	c.init().start()
	guest := c.Guest()
	mnt := c.Mount(guest, harness.Port)
	harness.RunScript(t, guest, "mkdir -m 1777 "+mnt+"/open")
	writers := map[int]*load{}
	for _, uid := range []int{0, 1001} {
		writers[uid] = startLoad(c.Site, guest, keepAppending, fmt.Sprint(mnt, "/open/", uid), strconv.Itoa(uid))
	}
	goOn := func() {
		t.Helper()
		for _, w := range writers {
			w.awaitRounds(2) // the second has synced what the first has written
		}
	}
	goOn()
	keeps := func(said string) string {
		t.Helper()
		says(t, said, "would lock out "+guest.Address())
		command := keepingCommand.FindString(said)
		if !strings.HasSuffix(command, " --keep-hosts gateway="+guest.Address()) {
			t.Fatalf("no command keeps just the host that has mounted:\n%s", said)
		}
		return command
	}
	announced := keeps(c.bfsd("doctor"))

	for id := range 4 {
		c.restartAs(today, id)
		c.wait(id)
		goOn()
	}
	c.gateway.Stop()
	c.startGateway(config.FirstGateway)
	goOn()

	harness.Await(t, "the replicas to hold the level", func() bool { return c.Status(c.dir).Held() }, func() string { return fmt.Sprintf("%+v", c.Status(c.dir)) })
	says(t, c.exits(exit.Failure, "status"), "export-policy upgrade --config")
	policy := c.bfsd("export-policy show")
	for _, said := range []string{c.exits(exit.Unwell, "doctor"), c.exits(exit.Failure, "export-policy upgrade --yes")} {
		if again := keeps(said); again != announced {
			t.Errorf("the command is now %q, and was %q before the upgrade", again, announced)
		}
	}
	goOn()
	const held = uint32(fsop.LevelClosed - 1)
	if levels := c.inForce(); levels != [4]uint32{held, held, held, held} {
		t.Fatalf("without a decision, the feature levels are %v", levels)
	}
	if now := c.bfsd("export-policy show"); now != policy {
		t.Fatalf("a refused command has changed the policy from\n%s\nto\n%s", policy, now)
	}

	c.runPrinted(announced)
	c.awaitNewestLevel()
	goOn()
	c.bfsd("status")
	c.bfsd("doctor")
	c.admitsAStrangerAsLogged()
	goOn()

	check := fmt.Sprintf("mkdir /mnt/again; mount -t nfs -o nosharecache %s:/open /mnt/again; cd /mnt/again\n", c.Host())
	for uid, w := range writers {
		check += fmt.Sprintf("seq %d | cmp - %d; test $(stat -c %%u %[2]d) = %[2]d\n", w.stop()*appendedPerRound, uid)
	}
	harness.RunScript(t, guest, check+"touch new; test $(stat -c %u new) = 0")
	c.AwaitEqualRoots(c.dir)
}

// admitsAStrangerAsLogged boots a host that the gateway must refuse, and runs the command in its log.
func (c *cluster) admitsAStrangerAsLogged() {
	c.T.Helper()
	stranger := c.Guest()
	for _, version := range []int{3, 4} {
		_, err := stranger.Mount(c.T.Context(), kernelclient.MountOptions{Server: c.Host(), Port: harness.Port, Version: version})
		if err == nil {
			c.T.Fatalf("a host that nobody has named mounts by version %d", version)
		}
	}
	log := c.gateway.Output
	harness.Await(c.T, "the log to have a command", func() bool { return admittingCommand.MatchString(log.String()) }, log.String)
	command, err := strconv.Unquote(admittingCommand.FindStringSubmatch(log.String())[1])
	c.must(err)
	says(c.T, command, "--nfs-clients "+stranger.Address())
	c.runPrinted(command)
	owner := harness.RunScript(c.T, stranger, "cd "+c.Mount(stranger, harness.Port)+"/open; echo >stranger; stat -c %u stranger")
	if owner != fmt.Sprintln(config.Nobody) {
		c.T.Errorf("the new host's root makes a file of user %s", owner)
	}
}
