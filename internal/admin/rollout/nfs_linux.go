package rollout

import "golang.org/x/sys/unix"

// isOnNFS is false for a path that does not exist.
func isOnNFS(path string) bool {
	var stat unix.Statfs_t
	return unix.Statfs(path, &stat) == nil && stat.Type == unix.NFS_SUPER_MAGIC
}
