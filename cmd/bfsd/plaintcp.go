// Go's listeners ask for Multipath TCP. A kernel without it then runs modprobe, which looks into
// /usr/local: that may be a mount of bfsd that waits for this very listener.

//go:debug multipathtcp=0

package main
