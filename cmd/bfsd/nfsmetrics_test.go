package main

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
	"bfsd/nfs/rpc"
	"bfsd/replica/config"
)

// Gateways and replicas count their NFS clients' calls, and the violations of hostile clients.
func TestNFSMetrics(t *testing.T) {
	tier.Slow(t)
	s := harness.Raced(t)
	dir := t.TempDir()
	front, metrics := s.Addr(harness.FreePort(t)), s.Addr(harness.FreePort(t))
	s.Start("up", "--dir", dir, "--nfs", front, "--status", metrics)
	cluster, err := config.Load(filepath.Join(dir, "cluster.toml"))
	if err != nil {
		t.Fatal(err)
	}
	for name, at := range map[string]struct{ nfs, metrics string }{
		"gateway": {front, metrics}, "replica": {cluster.Replicas[1].NFS, cluster.Replicas[1].Status},
	} {
		useNFS(t, at.nfs)
		hostile, err := net.Dial("tcp", at.nfs)
		if err != nil {
			t.Fatal(err)
		}
		defer hostile.Close()
		if _, err := fmt.Fprint(hostile, "GET / HTTP/1.0\r\n\r\n"); err != nil {
			t.Fatal(err)
		}
		var page string
		harness.Await(t, "the hostile client to be counted", func() bool {
			page = get(t, "http://"+at.metrics+"/metrics")
			return strings.Contains(page, `bfsd_nfs_events_total{reason="record_too_long"} 1`)
		}, func() string { return page })
		for _, want := range []string{
			`bfsd_nfs_calls_total{procedure="LOOKUP",status="NFS3ERR_NOENT"} 1`, `bfsd_nfs_calls_total{procedure="MOUNT/MNT",status="MNT3_OK"}`,
			`bfsd_nfs_call_seconds_count{procedure="LOOKUP"} 1`, "bfsd_nfs_connections ", "bfsd_nfs_reserved_bulk_bytes 0", "go_goroutines ",
		} {
			if !strings.Contains(page, want) {
				t.Errorf("%s: its metrics lack %s", name, want)
			}
		}
		for _, e := range rpc.Events() {
			if !strings.Contains(page, fmt.Sprintf("bfsd_nfs_events_total{reason=%q}", e.String())) {
				t.Errorf("%s: its metrics lack %v", name, e)
			}
		}
	}
}

func get(t *testing.T, url string) string {
	t.Helper()
	r, err := http.Get(url)
	kit.Must(t, err)
	defer r.Body.Close()
	b, err := io.ReadAll(r.Body)
	kit.Must(t, err)
	return string(b)
}
