#!/bin/bash
# Ordinary jobs that run out of space, and are run again. Nothing here is specific to bfsd.
#
#   limit-jobs.sh prepare OTHER DIR    makes the files that the jobs begin with
#   limit-jobs.sh JOB OTHER DIR VIEW   runs a job with too little space, and again with enough
#
# OTHER is in another export. VIEW is DIR in a mount with its own cache, like another machine's.
set -eu
job=$1 other=$2 dir=$3 view=${4:-}
source=/mnt/local/$UID # not on the server, or cp would send no WRITE
export HOME=$dir LC_ALL=C

prepare() {
	mkdir -p "$source/tree"
	head -c 2150111 /dev/urandom >"$source/tree/large" # three WRITEs, of which the last would fit
	seq 3000 >"$source/tree/small"
	touch -d 2020-01-01 "$source"/tree/*
	cp -a "$source/tree" "$other/moving"
	cp -a "$source/tree" original
	for at in 0 4 8; do
		dd if=original/large of="$source/sparse" bs=700k count=1 seek=$at status=none
	done
	seq 9000 >overwritten
	git init -q --bare --template= repository
	sqlite3 database 'create table t(b); insert into t values (1)'
}

# fill leaves 1500 KiB of the quota or the file system.
fill() {
	python3 -IS -c '
import os
f, size = os.open("filler", os.O_RDWR | os.O_CREAT), 0
for bits in range(27, 15, -1):
    try:
        os.posix_fallocate(f, size, 1 << bits)
        size += 1 << bits
    except OSError:
        os.truncate(f, size + 1)  # ext4 keeps a part, and Linux skips a truncation to the same size
        os.truncate(f, size)
os.truncate(f, size - (1500 << 10))'
}

twice() {
	local status=0
	cp -a "$source/tree" two-a &
	cp -a "$source/tree" two-b || status=1
	wait $! && return $status
}

in_git() { git --git-dir repository --work-tree "$source/tree" "$@"; }
same() { diff -r "$source/tree" "$1"; }

# complete_copy trusts the bytes that the first run has left.
complete_copy() { rsync -r --append "$source/tree/" "$1"; }

again=
case $job in
prepare) cd "$dir"; prepare; exit ;;
cp) first='cp -a $source/tree cp' again='complete_copy cp' check='same cp' ;;
within) first='cp -a original within' again='complete_copy within' check='same within' ;;
two) first=twice again='complete_copy two-a; complete_copy two-b' check='same two-a; same two-b' ;;
sparse) first='cp -a $source/sparse .' again='rsync --append $source/sparse .' check='cmp $source/sparse sparse' ;;
overwrite) first='cp $source/tree/large overwritten' again='rsync --append $source/tree/large overwritten' check='cmp $source/tree/large overwritten' ;;
rsync) first='rsync -a --partial $source/tree/ rsync' check='same rsync' ;;
tar) first='tar -C $source -c tree | tar -x' check='same tree' ;;
mv) first='mv $other/moving/large moved' check='cmp $source/tree/large moved; test ! -e $other/moving/large' ;;
git) first='in_git -c core.compression=0 add -A' check='in_git fsck; in_git show :large | cmp $source/tree/large' ;;
sqlite3)
	first='sqlite3 database "insert into t values (randomblob(2200000))"'
	check='[ "$(sqlite3 database "pragma integrity_check; select sum(length(b)) from t" | xargs)" = "ok 2200001" ]'
	;;
esac

cd "$dir"
fill
if said=$(eval "$first" 2>&1); then
	echo "$job has met no limit"
	exit 1
fi
echo "$said"
grep -qiE 'quota|space|disk' <<<"$said"
sync
rm filler # a truncated file could grow back beyond the limit
cd "$view"
eval "${again:-$first}"
cd "$dir"
eval "$check"
