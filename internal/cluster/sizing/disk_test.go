package sizing

import (
	"testing"

	"bfsd/internal/base/terminal"
	"bfsd/internal/test/prereq"
	"bfsd/replica/config"
)

// The estimate leaves enough space for the log and for rewriting, on disks of all sizes.
func TestRoomOnDisks(t *testing.T) {
	const mib = 1 << 20
	tunables := config.DefaultTunables()
	last := uint64(0)
	for _, tt := range []struct{ share, least, most uint64 }{
		{0, 1, 1}, {100 * mib, 12 * mib, 25 * mib}, {1000 * mib, 100 * mib, 250 * mib}, {4000 * mib, 2000 * mib, 2500 * mib}, {100_000 * mib, 80_000 * mib, 90_000 * mib},
	} {
		got := RoomFor(tt.share, LogBytes(&tunables))
		if got < tt.least || got > tt.most || got < last {
			t.Errorf("with %d MiB there is room for %d MiB, want %d to %d", tt.share/mib, got/mib, tt.least/mib, tt.most/mib)
		}
		last = got
	}
}

// A disk of the size that init names has room for a full file system, and not for much more.
func TestTheDiskThatInitNamesIsEnough(t *testing.T) {
	const log = 256 << 20
	for size := uint64(smallestSize); size < 1<<42; size += size / 3 {
		if room := RoomFor(diskFor(size, log), log); room < size || room > size+size/100 {
			t.Errorf("%d bytes of disk for %d of files have room for %d", diskFor(size, log), size, room)
		}
	}
}

func TestTheDefaultSizeFitsIntoHalfOfTheDisk(t *testing.T) {
	dir, tunables := t.TempDir(), config.DefaultTunables()
	free, err := FreeSpace(dir)
	if err != nil {
		t.Fatal(err)
	}
	size := sizeOnDisk(dir, 1)
	if size == 0 {
		prereq.Skip(t, "6 GiB free in TMPDIR, or the memory of a replica", nil)
	}
	const slack = 4 << 30 // other tests use the disk, too
	if need := diskFor(size, LogBytes(&tunables)); need > free/2+slack || need+slack < free/2 {
		t.Errorf("with %s free, the default size needs %s", terminal.Size(free), terminal.Size(need))
	}
}

func TestTheAdvisedDiskHoldsThePagesKeptForPeers(t *testing.T) {
	const size, window, kept = 16 << 30, 256 << 20, 128 << 20
	tunables := config.DefaultTunables()
	if got := diskFor(size, LogBytes(&tunables)) - diskFor(size, 0); got < 2*window+kept {
		t.Errorf("the log gets %s, want %s", terminal.Size(got), terminal.Size(2*window+kept))
	}
}
