# Write and read scattered pages of a large file as databases do, with many calls in flight, and verify them (fio).
cd "$dir"
command -v fio >/dev/null || { echo "install fio (make hours/programs does)"; exit 1; }
for io in "psync randwrite 4k 0" "libaio randrw 4k 1" "libaio randwrite 512-16k 1"; do
	set -- $io
	[ "$(stat -f -c %T .)" != tmpfs ] || set -- "$1" "$2" "$3" 0 # it has no direct I/O
	fio --name=f --ioengine="$1" --rw="$2" --bsrange="${3%-*}-${3#*-}" --direct="$4" --size="${size}m" --iodepth=32 --fsync=1000 \
		--verify=crc32c --verify_fatal=1 --randrepeat=1 --output="$scratch/fio" >/dev/null || { cat "$scratch/fio"; exit 1; }
	rm -f f.*
	echo "fio $io: read back"
done
rm -f ./*-verify.state
