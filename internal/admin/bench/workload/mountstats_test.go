package workload

import (
	"bytes"
	"testing"
)

func TestCountRPCs(t *testing.T) {
	for mountPoint, want := range map[string]uint64{"/mnt/nfs0": 16, "/mnt/nfs1": 7} {
		if n, ok := countRPCs([]byte(sampleMountstats), mountPoint); !ok || n != want {
			t.Errorf("%s: %d, %v, want %d", mountPoint, n, ok, want)
		}
	}
	for _, mountPoint := range []string{"/", "/mnt", ""} {
		if n, ok := countRPCs([]byte(sampleMountstats), mountPoint); ok {
			t.Errorf("%q is no NFS mount, yet it made %d calls", mountPoint, n)
		}
	}
}

const sampleMountstats = `device /dev/vda mounted on / with fstype ext4
device 10.99.0.1:/ mounted on /mnt/nfs0 with fstype nfs statvers=1.1
	opts:	rw,vers=3
	events:	1 2 3
	xprt:	tcp 0 0 1
	per-op statistics
	        NULL: 1 1 0 44 24 0 0 0 0
	     GETATTR: 10 10 0 1 1 0 0 0 0
	       WRITE: 5 6 0 1 1 0 0 0 0

device 10.99.0.1:/ mounted on /mnt/nfs1 with fstype nfs statvers=1.1
	per-op statistics
	     GETATTR: 7 7 0 1 1 0 0 0 0
`

func FuzzCountRPCs(f *testing.F) {
	f.Add([]byte(sampleMountstats))
	f.Add([]byte("device a mounted on /mnt/nfs0 with fstype nfs\nper-op statistics\nA: x\n"))
	f.Fuzz(func(t *testing.T, stats []byte) {
		if _, ok := countRPCs(stats, "/mnt/nfs0"); ok && !bytes.Contains(stats, []byte("/mnt/nfs0")) {
			t.Error("counted the calls of a mount that is not there")
		}
	})
}
