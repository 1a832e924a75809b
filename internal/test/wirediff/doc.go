// Package wirediff compares bfsd with Linux knfsd and nfs-ganesha. It sends the same random NFS calls to all three. Where bfsd's
// reply differs from both others, it is either wrong or listed with a reason in the table of judged differences.
// The calls are those of version 3, and those that version 4.2 adds.
//
// The package has only a test. It runs in make check if both servers are installed (make bench-deps). Package conformance
// covers the effects on a kernel client. Start with TestAnswers.
package wirediff
