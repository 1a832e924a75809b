package linuxonly

import "syscall"

func FragmentSize() int64 { return syscall.Statfs_t{}.Frsize }
