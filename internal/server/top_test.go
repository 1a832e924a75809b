package server_test

import (
	"fmt"
	"net/http"
	"regexp"
	"testing"

	"bfsd/internal/test/world"
	"bfsd/nfs/nfs3"
)

func TestReplicasCountAMachinesCallsButNotTheirLog(t *testing.T) {
	world.Run(t, world.Options{Empty: true, Even: true}, func(t *testing.T, w *world.World) {
		r := w.Replicas[1]
		calls := func(gateway, kind string) string {
			w.AwaitEqual()
			_, page := r.Get("/metrics")
			found := regexp.MustCompile(fmt.Sprintf(`calls_total\{gateway=%q,kind=%q,machine="[\d.]+"\} (\d+)`, gateway, kind)).FindStringSubmatch(page)
			if found == nil {
				return "0"
			}
			return found[1]
		}
		awaitTop := func(want int) {
			w.Until(fmt.Sprint("/api/top answers ", want), func() bool {
				code, _ := r.Get("/api/top")
				return code == want
			})
		}
		c, root := w.Gateways[0].Mount()
		mkdirs := func(names ...string) {
			for _, name := range names {
				_, err := c.Mkdir(w.Context(), root, name, nfs3.Sattr{})
				w.Must(err)
			}
		}
		mkdirs("a", "b", "c")
		if got := calls("a", "change"); got != "3" {
			t.Errorf("three changes count as %s", got)
		}

		reader, _ := w.Gateways[1].Mount()
		dir, err := reader.Lookup(w.Context(), root, "a")
		w.Must(err)
		before := calls("b", "read")
		_, _ = reader.Lookup(w.Context(), dir.Object, "none")
		if calls("b", "read") == before {
			t.Error("filling the cache does not count for the machine that reads")
		}

		r.Kill()
		mkdirs("missed")
		w.Must(r.Start())
		w.AwaitEqual()
		awaitTop(http.StatusOK)
		mkdirs("d", "e")
		if got := calls("a", "change"); got != "2" {
			t.Errorf("two changes after a restart count as %s", got)
		}

		w.Replicas[2].Kill()
		w.Replicas[3].Kill()
		awaitTop(http.StatusServiceUnavailable)
	})
}
