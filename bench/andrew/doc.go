// Command andrew runs the Andrew benchmark (Howard et al., TOCS 6(1), 1988), as BFS did (OSDI '99; TOCS 20(4), 2002), on
// NFS servers and compares them: bfsd's replicated file system, the same without replication, go-nfs, nfs-ganesha, the Linux
// kernel's server, anything mounted.
//
// It knows no server's insides: it starts programs, mounts or speaks NFSv3, and measures. The
// workloads share everything but their phases. The Andrew benchmark works on copies of a source
// tree that is generated from a seed: MakeDir makes the directories, Copy writes the files, ScanDir
// lists and stats everything, ReadAll reads every byte, Make compiles and links. postmark is a mail
// server's small files, sequential one large file; package workload has the others. Every run ends
// with a verification through a fresh mount.
//
// Start reading at main.go. target.go lists the servers (bfsd.go, ganesha.go, knfsd.go and peers.go
// start them), fault.go what may be wrong meanwhile. bench.go interleaves the runs, and run.go makes one:
// package workload works on a mount or on nfsfs.go. machines.go runs it on several machines at
// once, each with a gateway from gateways.go. syncs.go checks that servers sync. summary.go,
// notes.go and table.go write what was measured, and auto.go is make andrew. old.go compares two
// versions, and counts.go counts their gateways' work. For make compare, growth.go judges the counts
// and losses.go the times.
package main
