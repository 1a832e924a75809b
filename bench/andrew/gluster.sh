# Starts a Gluster volume at $HOST with three copies in $DIR. It neither authenticates nor encrypts.
mount -t tmpfs -o mode=755 glusterd /var/lib/glusterd
mkdir /var/log/glusterfs
glusterd
# The bricks share a host, which needs force.
gluster --mode=script volume create files replica 3 "$HOST:$DIR/brick0" "$HOST:$DIR/brick1" "$HOST:$DIR/brick2" force
# Gluster's guide to nfs-ganesha asks for this.
gluster volume set files features.cache-invalidation on
gluster volume start files
