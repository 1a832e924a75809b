# Serves the configuration $1. If there is a script $2, it starts the file system behind Ganesha.
mount --make-rprivate /
mount -t proc proc /proc
mount -t tmpfs -o mode=755 run /run
mount -t tmpfs -o mode=755 nfs /var/lib/nfs
mkdir -p /run/rpcbind /var/lib/nfs/ganesha
rpcbind -f &
until [ -S /run/rpcbind.sock ]; do
	kill -0 $!
	sleep 0.02
done
if [ -n "${2-}" ]; then
	# These daemons look up their host's name, and write logs. No name server can be reached here.
	hostname peer
	printf '127.0.0.1 localhost\n%s peer\n' "$HOST" >/run/hosts
	mount --bind /run/hosts /etc/hosts
	mount -t tmpfs -o mode=755 log /var/log
	mkdir /var/log/ganesha
	trap exit TERM
	sh -euc "$2" &
	wait $!
fi
ganesha.nfsd -F -f "$1" -L /dev/stderr -N WARN -p /run/ganesha.pid &
server=$!
trap 'kill "$server"' TERM
code=0
while kill -0 "$server" 2>/dev/null; do
	code=0
	wait "$server" || code=$?
done
exit "$code"
