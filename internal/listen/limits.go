package listen

import "golang.org/x/sys/unix"

// A replica stops if it cannot open a file of its store. So each port limits its connections, and all ports together leave
// descriptors: strangers must not use up those of this process.

// Port is a port of a process, by what it serves.
type Port int

// The ports.
const (
	NFS Port = iota
	Members
	StatusPage
	Rpcbind
	portEnd
)

// wanted are the most connections of each port. Those to Members count until the other side has shown its key. StatusPage has
// enough for a few browsers, a monitoring system and every other replica's page.
var wanted = [portEnd]int{NFS: 1024, Members: 512, StatusPage: 64, Rpcbind: 1024}

const (
	descriptorsKept = 256 // for files, and for links to members
	connectionsMin  = 8   // of each port
)

// FilesWanted is the number of open files that a process should be allowed, so that nothing limits its connections.
func FilesWanted() uint64 {
	sum := uint64(descriptorsKept)
	for _, n := range wanted {
		sum += uint64(n)
	}
	return sum
}

// Connections is the limit of a port's connections. With fewer descriptors than FilesWanted, all ports get the same part of what
// they want.
func Connections(p Port) int {
	limit, err := FilesAllowed()
	if err != nil {
		limit = FilesWanted()
	}
	return connections(p, limit)
}

func connections(p Port, limit uint64) int {
	limit = min(limit, FilesWanted())
	kept := min(descriptorsKept, limit/2)
	part := float64(limit-kept) / float64(FilesWanted()-descriptorsKept)
	return max(connectionsMin, int(part*float64(wanted[p])))
}

// FilesAllowed is the number of files that this process may have open.
func FilesAllowed() (uint64, error) {
	var l unix.Rlimit
	err := unix.Getrlimit(unix.RLIMIT_NOFILE, &l)
	return uint64(l.Cur), err //nolint:unconvert // signed on FreeBSD
}
