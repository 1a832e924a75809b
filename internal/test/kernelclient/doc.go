// Package kernelclient gives tests and benchmarks a real Linux mount by NFS 3 or 4. It uses the
// client of this machine's kernel if there is one. Otherwise it runs a user-mode Linux kernel as an
// ordinary process. [GuestOptions] can ask for a [Kind] of kernel: since Linux 6.10 the client
// creates files that it does not know without looking them up first, so tests run on an older and
// on the newest kernel. The latter, [VM], runs in a virtual machine.
//
// A [Network] is a private network namespace. Servers run in it (Command, Listen) and listen at [Address]. A
// [Guest] is one NFS client machine on that network. It mounts ([Guest.Mount]), runs programs ([Guest.Exec], [Guest.Script]) and
// calls functions of the caller's own program inside the guest, without a fork ([Guest.Call]). A network can have several guests.
// Networks are isolated from each other.
//
//	func TestMain(m *testing.M) {
//		kernelclient.Agent(nil) // in a guest this never returns
//		os.Exit(m.Run())
//	}
//
//	network, err := kernelclient.NewNetwork(ctx)
//	server := network.Command(ctx, "bfsd", "plain", "--nfs", kernelclient.Address+":2049")
//	guest, err := network.StartGuest(ctx, kernelclient.GuestOptions{})
//	dir, err := guest.Mount(ctx, kernelclient.MountOptions{Server: kernelclient.Address, Port: 2049})
//	exit, err := guest.Script(ctx, "cp -r /usr/include "+dir, os.Stdout, os.Stderr)
//
// [Guest.StartLocking] and MountOptions.Locks enable locks shared with other machines. [Guest.Kill] and [Guest.Restart] simulate
// a power cut.
//
// The program executes itself again as the first process of the guest or, with this machine's kernel, as a process in its own
// mount namespace. This agent serves the host over a TCP connection on the private network. Nothing needs cleaning up: the
// namespace, its interfaces and the mounts end with the processes that use them, and the kernel kills a guest when its host
// process dies.
//
// A guest with a kernel of its own sees the host's root directory read-only, with fresh file systems on /mnt and /run. It has one
// CPU, unless a virtual machine asks for more.
// In user-mode Linux a system call takes tens of microseconds, a fork some 40 ms. A virtual machine takes four seconds to boot
// and computes slowly if the host has no KVM; its system calls and forks take about as long.
//
// User-mode Linux sometimes loses an interrupt, which interrupts.go makes up for. If a guest still stops answering, it counts as
// frozen; the error then shows the state of its processes and its console.
//
// Start with network.go, then guest.go; uml.go and vm.go start the kernels, and agent.go is the guest's side.
package kernelclient
