// Package conformance checks from inside a kernel client (see package kernelclient) that a mounted file system behaves as POSIX
// programs expect. The same system calls by the same users run on the file system under test and on the guest's own tmpfs. Any
// visible difference is a finding: in errors, attributes, data or the remaining tree. Exceptions that NFS version 3 cannot avoid
// are listed with reasons in differences.go. Extended attributes, holes and copies need version 4.2,
// and are compared with ext4.
//
// A [Case] is a script of [Step]s, written as text. Matrices of cases cover what the well-known suites cover, errno by errno.
// rapid generates random cases and shrinks those that fail.
//
// [FileIORequest] reads, writes, truncates and maps one file in several ways at once, in the manner of fsx. It compares the file
// with a model in memory and with the view of another client. Special checks (special_*_test.go) are programs of their own, such
// as a listing during changes, a removed file in use, and names with every byte.
//
// The functions run in the guest: pass [Handlers] to kernelclient.Agent. The package's own tests start bfsd. Start with step.go,
// then run.go, then the matrices, matrix_*_test.go.
package conformance
