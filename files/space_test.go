package files

import (
	"bytes"
	"syscall"
	"testing"

	"github.com/go-git/go-billy/v5/util"

	"bfsd/internal/test/world"
	"bfsd/replica/config"
)

func TestAWriteStoresWhatFits(t *testing.T) {
	simulate(t, func(c *config.Cluster) { c.Limits.MaxBytes = 3 << 19 }, func(t *testing.T, w *world.World) {
		files := open(w, options(w, "one")).Billy(w.Context(), User{})
		data := bytes.Repeat([]byte("0123456789"), 300_000)
		f := must(files.Create("f"))
		n, err := f.Write(data)
		expect(t, err, syscall.ENOSPC)
		expect(t, second(f.Write([]byte("x"))), syscall.ENOSPC)
		if got := must(util.ReadFile(files, "f")); !bytes.Equal(got, data[:n]) {
			t.Errorf("the count is %d, and the file has %d bytes", n, len(got))
		}
	})
}
