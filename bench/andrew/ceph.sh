# Starts a CephFS at $HOST with its data in $DIR: one monitor, one metadata server, and three copies
# on three BlueStore OSDs of $DISK_MIB each. It neither authenticates nor encrypts.
mount -t tmpfs -o mode=755 ceph /etc/ceph
mkdir /run/ceph /var/log/ceph "$DIR/mon" "$DIR/mds"
fsid=$(cat /proc/sys/kernel/random/uuid)
cat >/etc/ceph/ceph.conf <<END
[global]
fsid = $fsid
mon host = $HOST
public network = ${HOST%.*}.0/24
auth cluster required = none
auth service required = none
auth client required = none
mon data = $DIR/mon
mds data = $DIR/mds
osd data = $DIR/osd\$id
bluestore block size = $((DISK_MIB << 20))
osd pool default size = 3
# The copies share a host.
osd crush chooseleaf type = 0
# An OSD that registers itself may do so before it has the monitor's map, and then fails.
osd class update on start = false
osd crush update on start = false
# Placement groups do not split during a run, and a host's full disk does not stop the monitor.
osd pool default pg autoscale mode = off
mon data avail crit = 1
# Only the start changes the cluster's maps, and would wait a second for each change.
paxos propose interval = 0.05
END

# start_osd writes all blocks first, as a raw device has them: a sync of a sparse file would also
# wait for the host's journal.
start_osd() {
	mkdir "$DIR/osd$1"
	dd if=/dev/zero of="$DIR/osd$1/block" bs=1M count="$DISK_MIB" oflag=direct conv=fsync status=none
	ceph-osd --id "$1" --mkfs --osd-uuid "$2"
	ceph-osd --id "$1"
}

monmaptool --create --add a "$HOST" --fsid "$fsid" "$DIR/monmap"
ceph-mon --id a --mkfs --monmap "$DIR/monmap"
ceph-mon --id a
starting=
for id in 0 1 2; do
	# One at a time: a new monitor can refuse one of several commands with EPERM.
	uuid=$(cat /proc/sys/kernel/random/uuid)
	ceph osd new "$uuid" $id
	ceph osd crush add "osd.$id" 1 root=default
	start_osd $id "$uuid" &
	starting="$starting $!"
done
for pid in $starting; do
	wait "$pid"
done
ceph-mds --id a
until ceph osd stat | grep -q ' 3 up'; do
	sleep 0.1
done
ceph osd pool create metadata 8
ceph osd pool create data 32
ceph fs new files metadata data
# A listing waits for every placement group.
rados --pool data ls
until ceph mds stat | grep -q up:active; do
	sleep 0.1
done
