package e2e

import (
	"context"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strconv"
	"testing"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/replica/config"
	"bfsd/replica/wire"
)

// watched is a gateway whose calls to the replicas a test counts.
type watched struct {
	c    *cluster
	port int // of NFS; the next one has the metrics
}

// watchedGateway starts the cluster's nth gateway at the site, with metrics. command ends with the
// word gateway, or with flags.
func (c *cluster) watchedGateway(n int, command ...string) watched {
	c.T.Helper()
	g := watched{c, harness.Port + 10*n}
	args := slices.Concat(command[1:], []string{
		"--config", c.config(), "--key", harness.KeyPath(c.dir, config.FirstGateway+wire.ClientID(n)),
		"--nfs", c.Addr(g.port), "--status", c.Addr(g.port + 1),
	})
	c.Launch(c.Program(context.WithoutCancel(c.T.Context()), command[0], args...)).AwaitReady()
	return g
}

var callsStarted = regexp.MustCompile(`(?m)^bfsd_client_calls_started_total (\d+)$`)

func (g watched) calls(t *testing.T) int {
	t.Helper()
	conn, err := g.c.Dial(t.Context(), g.c.Addr(g.port+1))
	kit.Must(t, err)
	defer conn.Close()
	fmt.Fprintf(conn, "GET /metrics HTTP/1.0\r\nHost: %s\r\n\r\n", conn.RemoteAddr())
	text, err := io.ReadAll(conn)
	kit.Must(t, err)
	found := callsStarted.FindStringSubmatch(string(text))
	if found == nil {
		t.Fatalf("the metrics count no calls:\n%s", text)
	}
	calls, err := strconv.Atoi(found[1])
	kit.Must(t, err)
	return calls
}

// costs checks that work needs at most so many calls to the replicas. A busy machine lets read
// leases end, and the gateway polls by itself. Both only add calls, so the best attempt counts.
func (g watched) costs(t *testing.T, what string, most int, work func()) {
	t.Helper()
	var counts []int
	for range 10 {
		before := g.calls(t)
		work()
		if counts = append(counts, g.calls(t)-before); slices.Min(counts) <= most {
			t.Logf("%s: %v calls to the replicas", what, counts)
			return
		}
	}
	t.Errorf("%s: %v calls to the replicas, want %d at most", what, counts, most)
}
