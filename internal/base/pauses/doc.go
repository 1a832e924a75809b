// Package pauses has a clock by which a lease also ends while the machine does not run: while it is
// suspended, or while a hypervisor has paused or saved it. Start with clock_linux.go.
//
// # Reasons
//
// Linux counts the time of a suspend, but a paused virtual machine's clocks may all stand still. A
// guest cannot notice that without the hypervisor's help. KVM gives it: before a processor continues,
// KVM rewrites the page from which that processor computes the time, and raises the page's version.
// Linux maps the first processor's page into every process, for the vDSO. So the check needs no
// privilege, and works in containers.
//
// The host's own clock (ptp_kvm) would need a module, a device and the right to open it, and many
// hosts lack it. The battery clock counts whole seconds, and some hypervisors stop it, too.
package pauses
