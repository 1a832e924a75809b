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

// wanted are the connections of each port; NFS may get more (NFSConnections). Those to Members
// count until the other side has shown its key. StatusPage has enough for a few browsers, a
// monitoring system and every other replica's page.
var wanted = [portEnd]int{NFS: 1024, Members: 512, StatusPage: 64, Rpcbind: 1024}

const (
	descriptorsKept = 256 // for files, and for links to members
	connectionsMin  = 8   // of each port
)

// FilesWanted is the number of open files that a process should be allowed, so that each port gets what it wants.
func FilesWanted() uint64 {
	sum := uint64(descriptorsKept)
	for _, n := range wanted {
		sum += uint64(n)
	}
	return sum
}

// Connections is the limit of a port's connections. With fewer descriptors than FilesWanted, all ports get the same part of what
// they want.
func Connections(p Port) int { return connections(p, descriptors()) }

func descriptors() uint64 {
	limit, err := FilesAllowed()
	if err != nil {
		return FilesWanted()
	}
	return limit
}

func connections(p Port, limit uint64) int {
	limit = min(limit, FilesWanted())
	kept := min(descriptorsKept, limit/2)
	part := float64(limit-kept) / float64(FilesWanted()-descriptorsKept)
	return max(connectionsMin, int(part*float64(wanted[p])))
}

const (
	// nfsMax is 1,024 machines, as many as a front end remembers by NFS 4, with nconnect=16.
	nfsMax = 16 << 10
	// nfsCost is the memory of a connection, in bytes: its buffer, its stack, and the one small call
	// that it may always have.
	nfsCost = 96 << 10
)

// NFSConnections is the limit of the NFS port in a process that may use so many bytes of memory.
// Beyond Connections(NFS), it takes up to half of the spare descriptors and an eighth of the memory.
func NFSConnections(memory int64) int { return nfsConnections(descriptors(), memory) }

func nfsConnections(limit uint64, memory int64) int {
	least := connections(NFS, limit)
	spare := limit - min(limit, FilesWanted())
	byDescriptors := least + int(min(spare/2, nfsMax))
	byMemory := int(min(memory/8/nfsCost, nfsMax))
	return max(least, min(byDescriptors, byMemory))
}

// FilesAllowed is the number of files that this process may have open.
func FilesAllowed() (uint64, error) {
	var l unix.Rlimit
	err := unix.Getrlimit(unix.RLIMIT_NOFILE, &l)
	return uint64(l.Cur), err //nolint:unconvert // signed on FreeBSD
}
