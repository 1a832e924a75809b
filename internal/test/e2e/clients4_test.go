package e2e

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/kernelclient"
	"bfsd/internal/test/tier"
	"bfsd/replica/config"
)

// ownMachine runs a gateway of its own, and mounts it by version 4.2. All have the same host name, as if made from one image.
type ownMachine struct {
	*lockClient
	t       *testing.T
	c       *cluster
	gateway string // its command line
	holder  string // the directory of the shell that startHolder runs
}

// kernels are those of the two machines.
var kernels = [2]struct {
	name string
	kind kernelclient.Kind
}{{"Linux 6.1", kernelclient.UML}, {"the newest kernel", kernelclient.VM}}

// secondKernel is for tests that leave the newest kernel to make test-hours: on its emulated
// processor, a boot alone costs more than most tests.
func secondKernel() kernelclient.Kind { return tier.Stretch(kernelclient.UML, kernelclient.VM) }

// ownMachines starts a cluster, a machine with Linux 6.1, and a second one. The gateway "spare" has no process.
func ownMachines(t *testing.T, second kernelclient.Kind) (*cluster, [2]*ownMachine) {
	t.Helper()
	c := newLab(t, 4).init("--gateways", "site,a,b,spare").start().mountable()
	var machines [2]*ownMachine
	for i, kind := range []kernelclient.Kind{kernelclient.UML, second} {
		g, binary := machineOf(t, c.Site, kind)
		machines[i] = &ownMachine{
			lockClient: &lockClient{Guest: g, t: t, version: 4, mnt: "/mnt/own"}, t: t, c: c, holder: "/mnt",
			gateway: binary + " gateway --config " + c.config() + " --key /mnt/key --status 127.0.0.1:12080",
		}
		machines[i].run(fmt.Sprintf("hostname twin; mkdir /mnt/own; cp %s/gateway-%d/key /mnt/key", c.dir, 101+i))
		machines[i].startGateway()
	}
	return c, machines
}

func (m *ownMachine) run(script string) string {
	m.t.Helper()
	return strings.TrimSpace(harness.RunScript(m.t, m.Guest, script))
}

func (m *ownMachine) startGateway() {
	m.run("rm -f /mnt/server.log\n" + inBackground(m.gateway) + "echo $! >/mnt/gateway.pid")
}

func (m *ownMachine) killGateway() {
	m.run("pid=$(cat /mnt/gateway.pid); kill -9 $pid; while grep -qs '^State:.[^Z]' /proc/$pid/task/*/status; do sleep 0.1; done")
}

func (m *ownMachine) mount() {
	m.run("mount -t nfs -o timeo=50 127.0.0.1:/ /mnt/own; grep ' /mnt/own .*vers=4.2' /proc/mounts")
}

// hold starts a program that locks a file, and runs each line that tell gives it with the file open as 9.
func (m *ownMachine) hold(file string) { m.startHolder("exec 9<>" + file + "; flock -x 9") }

// startHolder starts a shell that runs first, and then each line that tell gives it.
func (m *ownMachine) startHolder(first string) {
	m.run("h=" + m.holder + `; mkdir -p $h; rm -f $h/tell $h/told; mkfifo $h/tell $h/told
(` + first + `; while read -r line <$h/tell; do if eval "$line"; then echo succeeds; else echo fails; fi >$h/told; done) >$h/holder.log 2>&1 &
echo $! >$h/holder.pid`)
	m.tell("true")
}

func (m *ownMachine) tell(line string) string {
	return m.run("cd " + m.holder + "; echo '" + line + "' >tell; read -r answer <told; echo $answer")
}

func (m *ownMachine) killHolder() {
	m.run("pid=$(cat " + m.holder + "/holder.pid); kill -9 $pid; for i in $(seq 50); do grep -qs '^State:.[^Z]' /proc/$pid/status || break; sleep 0.1; done")
}

func (m *ownMachine) gets(file string) bool {
	return m.run("if flock -xn /mnt/own/"+file+" true; then echo yes; fi") == "yes"
}

// In make test-hours each case runs with each kernel as the machine that holds the lock.
func TestLocksOfMachinesWithTheirOwnGateways(t *testing.T) {
	tier.Long(t)
	c, machines := ownMachines(t, secondKernel())
	t.Parallel() // Linux takes a minute to give up its calls, and 90 s to give up a connection
	holders := kernels[:tier.Stretch(1, 2)]
	for i, kernel := range holders {
		m, other := machines[i], machines[1-i]
		step := func(name string, test func(t *testing.T, file string)) {
			finished := true // unless -run selects it
			t.Run(kernel.name+"/"+name, func(t *testing.T) {
				finished = false
				m.t, other.t = t, t
				test(t, fmt.Sprint(i, strings.ReplaceAll(name, " ", "-")))
				finished = !t.Failed()
			})
			if t.Failed() {
				t.FailNow()
			}
			if !finished { // a guest has frozen
				tier.OutOfTime(t, "%q has left the machines in an unknown state", name)
			}
		}
		step("a namesake mounts", func(t *testing.T, file string) {
			m.mount()
			m.hold("/mnt/own/" + file)
			other.mount()
			if other.gets(file) || m.tell("echo first >&9 && sync /mnt/own/"+file) != "succeeds" {
				t.Error("the second machine has freed the lock of the first")
			}
			other.run("if flock -w 2 /mnt/own/" + file + " true; then exit 1; fi")
			m.killHolder()
		})
		step("a forced unmount", func(t *testing.T, file string) {
			m.hold("/mnt/own/" + file)
			m.killGateway()
			m.killHolder()
			m.run("while grep -q /mnt/own /proc/mounts; do umount -f -c -i /mnt/own || sleep 1; done")
			m.startGateway()
			m.mount()
			if !other.gets(file) {
				t.Error("the lock of a dead program stays after a new mount")
			}
		})
		step("the gateway restarts", func(t *testing.T, file string) {
			m.hold("/mnt/own/" + file)
			m.killGateway()
			m.startGateway()
			m.run("echo x >/mnt/own/x; echo y >/mnt/own/x")
			if m.tell("echo first >&9 && sync /mnt/own/"+file) != "succeeds" || other.gets(file) {
				t.Error("the lock is lost")
			}
			m.killHolder()
			m.run("umount /mnt/own")
		})
		other.t = t
		other.run("umount /mnt/own")
	}
	for i, kernel := range holders {
		t.Run(kernel.name+"/a new address", func(t *testing.T) {
			m, other, file := machines[i], machines[1-i], fmt.Sprint(i, "moves")
			m.t, other.t = t, t
			other.mount()
			front := netip.MustParseAddrPort(c.file().Replicas[0].NFS)
			move := func(last int) {
				m.run(fmt.Sprintf(`device=$(ip -o route get %[1]s | sed 's/.* dev \([^ ]*\).*/\1/')
ip addr del 10.99.0.%[2]d/32 dev $device 2>/dev/null || true
ip addr add 10.99.0.%[3]d/32 dev $device; ip route replace %[1]s dev $device src 10.99.0.%[3]d`, front.Addr(), last-1, last))
			}
			move(150 + 10*i)
			m.run(fmt.Sprintf("mount -t nfs -o timeo=20,port=%d %s:/ /mnt/own", front.Port(), front.Addr()))
			m.hold("/mnt/own/" + file)
			move(151 + 10*i)
			if m.tell("echo first >&9 && sync /mnt/own/"+file+" && flock -u 9") != "succeeds" || !other.gets(file) {
				t.Error("the lock stays after it was released from a new address")
			}
			m.killHolder()
			m.run("umount /mnt/own")
			other.run("umount /mnt/own")
		})
	}
}

// Both machines hold a lock, and lose their network or their gateways. A third takes the locks. When the two are back, their writes fail.
func TestAMachineThatWasCutOffCannotWriteUnderItsLock(t *testing.T) {
	tier.Long(t)
	var returns []func()
	for _, losesGateway := range tier.Stretch([]int{0}, []int{0, 1}) {
		returns = append(returns, cutOff(t, losesGateway))
	}
	t.Parallel()
	for _, comeBack := range returns {
		comeBack()
	}
}

// cutOff takes the gateway from one machine, and the network from the other.
func cutOff(t *testing.T, losesGateway int) (comeBack func()) {
	c, machines := ownMachines(t, secondKernel())
	desk := lockGuestOf(c.Site, 4).use(c, 0)
	neighbours := func(m *ownMachine, command string) {
		for _, host := range c.hosts {
			m.run(fmt.Sprintf(`ip neigh `+command+` dev $(ip -o route get %[1]s | sed 's/.* dev \([^ ]*\).*/\1/')`, host.Address))
		}
	}
	for i, m := range machines {
		m.mount()
		m.hold(fmt.Sprint("/mnt/own/f", i))
		if i == losesGateway {
			m.killGateway()
			continue
		}
		neighbours(m, "replace %[1]s lladdr 02:00:00:00:00:99 nud permanent") // no machine has this address
	}
	return func() {
		began := time.Now()
		for i := range machines {
			for !desk.ask(t, lockRequest{File: fmt.Sprint("f", i), Kind: "flock", Type: unix.F_WRLCK}).Held {
				if time.Since(began) > 5*time.Minute {
					harness.Hung(t, "the lock stays with a machine that is cut off")
				}
				time.Sleep(2 * time.Second) // no event announces it
			}
			harness.RunScript(t, desk.Guest, fmt.Sprintf("echo desk >%s/f%d", desk.mnt, i))
		}
		for i, m := range machines {
			m.run(fmt.Sprintf("echo 'echo laptop >&9 && sync /mnt/own/f%d' >/mnt/tell", i)) // the write is under way when the machine is back
			if i == losesGateway {
				m.startGateway()
			} else {
				neighbours(m, "del %[1]s")
			}
			write := m.run("cat /mnt/told")
			m.run("echo back >/mnt/own/back")
			if file := harness.RunScript(t, desk.Guest, fmt.Sprintf("dd if=%s/f%d iflag=direct status=none", desk.mnt, i)); write != "fails" || file != "desk\n" {
				t.Errorf("machine %d: the write under the lost lock %s, and the file holds %q\n%s", i, write, file, m.run("cat /mnt/server.log; dmesg | tail"))
			}
		}
	}
}

// A waiting lock comes when it is released through another gateway, long before Linux would ask again.
// One machine mounts by version 4.1, the other by 4.2. Only the time shows that Linux heeds the
// callback, so this test runs beside no other.
func TestAWaitingLockComesWhenItIsReleased(t *testing.T) {
	tier.Hours(t)
	c := newLab(t, 4).init("--gateways", "one,two").start()
	c.startGateway(config.FirstGateway+1, "--nfs", c.Addr(harness.Port+1))
	var machines [2]*lockClient
	for i, kind := range []kernelclient.Kind{kernelclient.UML, secondKernel()} {
		g, _ := machineOf(t, c.Site, kind)
		mnt, err := g.Mount(t.Context(), kernelclient.MountOptions{Server: c.Host(), Port: harness.Port + i, Version: 4, Minor: 1 + i})
		if err != nil {
			t.Fatal(err)
		}
		machines[i] = &lockClient{Guest: g, t: t, version: 4, mnt: mnt}
	}
	pauses := []time.Duration{8 * time.Second, 125 * time.Second} // a client that polls asks after 7 s, then after 15
	for _, pause := range pauses {
		var done [2]<-chan lockAnswer
		for i, holder := range machines {
			ex := lockRequest{File: fmt.Sprint("f", i), Kind: "flock", Type: unix.F_WRLCK}
			if !holder.ask(t, ex).Held {
				t.Fatal("nobody has it")
			}
			done[i] = machines[1-i].later(t, ex)
		}
		time.Sleep(pause) // the wait under test
		for i, holder := range machines {
			if len(done[i]) > 0 {
				t.Fatal("granted to both")
			}
			holder.free(t, "flock", fmt.Sprint("f", i))
			took := granted(t, done[i])
			if took > 5*time.Second {
				t.Errorf("after %v, machine %d gets the lock %v after its release", pause, 1-i, took)
			}
			machines[1-i].free(t, "flock", fmt.Sprint("f", i))
		}
	}
}
