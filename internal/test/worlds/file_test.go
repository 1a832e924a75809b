package worlds

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"time"

	"bfsd/internal/client/nfsclient"
	"bfsd/internal/test/world"
	"bfsd/nfs/nfs3"
)

// file is open at a gateway. Any goroutine may use it.
type file struct {
	w      *world.World
	mount  *nfsclient.Client
	handle nfs3.FH
}

// open makes the file in the root if need be.
func open(w *world.World, gateway int, name string) file {
	mount, root := w.Gateways[gateway].Mount()
	made, err := mount.Create(w.Context(), root, name, nfs3.Unchecked, nfs3.Sattr{})
	w.Must(err)
	return file{w, mount, made.Object}
}

// noise is what is written at an offset.
func noise(at, size int) []byte {
	var seed [32]byte
	copy(seed[:], fmt.Sprint(at))
	b := make([]byte, size)
	_, _ = rand.NewChaCha8(seed).Read(b)
	return b
}

func (f file) write(at, size int) error {
	return f.mount.WriteAt(f.w.Context(), f.handle, uint64(at), noise(at, size))
}

// read checks what one write has left.
func (f file) read(at, size int) error {
	got := make([]byte, size)
	_, err := f.mount.ReadAt(f.w.Context(), f.handle, got, uint64(at))
	if err == nil && !bytes.Equal(got, noise(at, size)) {
		err = fmt.Errorf("the %d bytes at %d have changed", size, at)
	}
	return err
}

// checkpoint writes until the replicas have forgotten all earlier requests.
func (f file) checkpoint() {
	for n := range 3 * int(f.w.Cluster.Tunables.CheckpointInterval) {
		f.w.Must(f.write(n, 1))
	}
}

// timeFor returns how long some bytes take at a rate in bytes per second.
func timeFor(size int, rate float64) time.Duration {
	return time.Duration(float64(size) / rate * float64(time.Second))
}
