# Makes a guest an NFS server of $EXPORT: ext4 in the host's file $DISK, or a tmpfs without one.
if [ "${KIND-}" = native ]; then
	# The machine's own NFS server, if it has one, must notice nothing.
	mount -t tmpfs -o mode=755 run /run
	umount -l /mnt # the guest's tmpfs may hide the disk
elif [ -n "$DISK" ]; then
	# A loop device passes flushes on to the host. The disk driver of user-mode Linux drops them.
	mkdir /mnt/host
	mount -t hostfs none /mnt/host
	DISK=/mnt/host$DISK
fi
mkdir "$EXPORT"
if [ -n "$DISK" ]; then
	mount -t ext4 -o loop,noatime "$DISK" "$EXPORT"
else
	mount -t tmpfs -o size=90%,mode=755 export "$EXPORT"
fi
touch /run/empty # Debian's settings make the server ignore the callers' groups
for conf in /etc/nfs.conf /etc/nfs.conf.d/*.conf; do
	[ ! -e "$conf" ] || mount --bind /run/empty "$conf"
done
mount -t tmpfs nfs /var/lib/nfs
mkdir /var/lib/nfs/sm /var/lib/nfs/v4recovery /run/rpcbind
touch /var/lib/nfs/etab /var/lib/nfs/rmtab /var/lib/nfs/state
mount -t nfsd nfsd /proc/fs/nfsd
# As large as the other servers'; else the size of memory decides. All servers of a kernel share it.
[ "${KIND-}" = native ] || echo 1048576 >/proc/fs/nfsd/max_block_size
rpcbind
exportfs -i -o rw,sync,insecure,no_root_squash,no_subtree_check,fsid=0 "10.99.0.0/24:$EXPORT"
if [ "$VERSION" = 4 ]; then
	# nfsdcld tells the server that no client has anything to reclaim, so there is no grace period.
	mkdir /var/lib/nfs/rpc_pipefs
	mount -t rpc_pipefs pipes /var/lib/nfs/rpc_pipefs
	setsid nfsdcld --foreground --pipefsdir /var/lib/nfs/rpc_pipefs </dev/null >/run/nfsdcld.log 2>&1 &
	# The server waits only a second for nfsdcld, which is ready when it watches for the server's pipe.
	until grep -qs '^inotify' /proc/$!/fdinfo/*; do
		kill -0 $! || { cat /run/nfsdcld.log; exit 1; }
		sleep 0.05
	done
	# The server notes a client's last call in whole seconds since the boot, and takes 0 for "expired".
	# A client that came in the first second would try again until the guest had no memory left.
	while grep -q '^0\.' /proc/uptime; do
		sleep 0.05
	done
	rpc.mountd --port "$MOUNT_PORT"
	rpc.nfsd --nfs-version 4 8
	grep -q Y /proc/fs/nfsd/v4_end_grace || echo Y >/proc/fs/nfsd/v4_end_grace
	# The lock manager of version 3 has a grace period of its own, during which the server grants no
	# delegations. It would outlast most runs.
	grep -q Y /proc/fs/lockd/nlm_end_grace || echo Y >/proc/fs/lockd/nlm_end_grace
else
	rpc.mountd --no-nfs-version 4 --port "$MOUNT_PORT"
	rpc.nfsd --no-nfs-version 4 --nfs-version 3 8
fi
