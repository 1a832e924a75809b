// Package backup writes and reads the archives of bfsd backup create and restore. Any tar can
// unpack them. They also contain everything to restore exactly the same state, with the same root,
// and the certificate for that root. The package knows the file system (fsstate) and tar; the
// caller has to decide whose signatures prove a root.
//
// # Format 3
//
// POSIX pax interchange format (IEEE Std 1003.1, pax), with GNU tar's long names, binary numbers and
// sparse format 1.0, padded to 10 KiB:
//
//	bfsd-backup/manifest.toml   identifies the state: see Manifest
//	bfsd-backup/cluster.toml    the cluster's configuration, with the public keys of the replicas that signed, between two
//	                            comments that seal it, the manifest and the chain
//	bfsd-backup/chain           only for a cluster whose replicas have changed: Manifest.Chain
//	bfsd-backup/state           the skeleton of the state (fsstate.Snapshot.Skeleton), pair by pair: key (16 bytes), the
//	                            value's length (2 bytes, big-endian), value
//	bfsd-backup/files/          the root directory, and below it every name, depth first, sorted within a directory.
//	                            Further names of a file are hard links to its first. Sockets, for which tar has no
//	                            type, are only in state. Extended attributes are SCHILY.xattr records, and
//	                            access control lists SCHILY.acl records, beside a mode that is safe without them
//	                            (acl.go). Holes are zeros, as far as a budget allows (holes.go).
//	…/files/too-deep-ROOT/N/    a directory (inode N) whose path would be too long for programs, with its contents
//	bfsd-backup/sparse          only if files are sparse: see busybox.go
//	bfsd-backup/undo            only if the manifest has a Checkpoint: the pairs in which that differs, as in state, with
//	                            the length 65535 for a key that it lacks; then their SHA-256
//
// Archives of the same state differ only in the manifest, chain and undo. The entry state has all of
// the headers of files/, and more. A reader derives each header from it and compares, so it trusts
// nothing in a header: no name, link target or owner. From the archive it takes only the size of
// the data between two headers, and the map of a file with holes.
//
// Releases up to 0.11 wrote version 1, or version 2 if there was a chain. Read accepts both. They
// have other headers (oldheader.go), every file with holes is sparse, and bfsd-backup/deep/N/ has
// the deep directories.
//
// Start reading at Write, then Read.
//
// # Reasons
//
// A hostile archive cannot escape, because the reader uses nothing from its headers. The tar code
// is our own because archive/tar writes no sparse files and does not report holes.
//
// A cluster made from a backup begins with a checkpoint, with a certificate that the new replicas'
// keys signed during bfsd backup restore. cluster.toml names its root, so a replica without that
// state does not begin with an empty one.
package backup
