package supervisor

import (
	"bytes"
	"encoding/json"
	"net"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"bfsd/internal/base/child"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
	"bfsd/replica/config"
	"bfsd/replica/observe"
)

// A cluster with much in it may take as long as it needs to load that, but not to do nothing.
func TestUpWaitsWhileTheFilesAreLoaded(t *testing.T) {
	tier.Slow(t)
	var asked atomic.Uint64
	page := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_ = json.NewEncoder(w).Encode(observe.Status{Rejoin: observe.Rejoin{How: observe.RejoinLoading, LoadedBytes: min(asked.Add(1), 4) << 20}})
	}))
	defer page.Close()
	cluster := &config.Cluster{Replicas: []config.Replica{{Status: page.Listener.Addr().String()}}}
	var messages bytes.Buffer
	nobody := net.JoinHostPort("127.0.0.1", strconv.Itoa(harness.FreePort(t)))
	var err error
	kit.Promptly(t, 5*time.Second, func() { // the timeout of loadingPhases
		asked.Store(0)
		messages.Reset()
		err = waitReady(t.Context(), &messages, nobody, nil, cluster, 50*time.Millisecond)
	})
	if err == nil || !strings.Contains(err.Error(), "no answer within 50ms") {
		t.Errorf("it ends with %v", err)
	}
	if n := strings.Count(messages.String(), "still loading"); n != 4 {
		t.Errorf("it went on waiting %d times, want 4: %s", n, messages.String())
	}
}

// bfsd up does not wait for the front end of a replica that has ended.
func TestUpWaitsForNoFrontEndOfAnEndedReplica(t *testing.T) {
	ended, err := child.Start("replica 0", exec.CommandContext(t.Context(), "false"), nil)
	if err != nil {
		t.Fatal(err)
	}
	<-ended.Ended
	port, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer port.Close()
	awaitFrontEnds(t.Context(), &config.Cluster{Replicas: []config.Replica{{NFS: port.Addr().String()}}}, []*clusterProcess{{Process: ended}})
	mine, err := net.Dial("tcp", port.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer mine.Close()
	first, err := port.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer first.Close()
	if first.RemoteAddr().String() != mine.LocalAddr().String() {
		t.Error("it has tried the port of the ended replica")
	}
}
