package main

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"

	"bfsd/replica/defence"
)

// traffic is what the front ends and the replicas exchange. It includes the prober's calls, and the
// few that front ends make by themselves.
type traffic struct {
	Calls uint64 `json:"calls"` // of all gateways
	Bytes uint64 `json:"bytes"` // of all front ends' messages in both directions, without TLS and TCP

	WorkloadCalls uint64 `json:"workload_calls"`  // Calls without those of the neighbour's gateway
	ReadOnlyCalls uint64 `json:"read_only_calls"` // those of Calls that were tried without ordering

	Defences defence.Counts `json:"defences,omitempty"`
}

func (t traffic) since(before traffic) *traffic {
	return &traffic{
		Calls:         t.Calls - before.Calls,
		Bytes:         t.Bytes - before.Bytes,
		WorkloadCalls: t.WorkloadCalls - before.WorkloadCalls,
		ReadOnlyCalls: t.ReadOnlyCalls - before.ReadOnlyCalls,
		Defences:      t.Defences.Since(before.Defences),
	}
}

// traffic returns the counts since the cluster's start. All replicas must run. workers is the
// number of machines that run the workload.
func (k *cluster) traffic(ctx context.Context, workers int) (t traffic, err error) {
	t.Defences = defence.Counts{}
	// add reads a process's metrics once, for the defences and for each of the counters.
	add := func(address, label string, sums map[string]*uint64) error {
		page, err := k.metrics(ctx, address)
		if err != nil {
			return err
		}
		for name, sum := range sums {
			count, err := sumOf(page, name, label)
			if err != nil {
				return fmt.Errorf("%s: %w", address, err)
			}
			*sum += count
		}
		return t.Defences.AddMetrics(page)
	}
	calls := map[string]*uint64{"bfsd_client_calls_started_total": &t.Calls, "bfsd_client_reads_total": &t.ReadOnlyCalls}
	for i, gateway := range k.server.endpoints() {
		if err := add(gateway.status, "", calls); err != nil {
			return t, err
		}
		if i < workers {
			t.WorkloadCalls = t.Calls
		}
	}
	for _, address := range k.status {
		if err := add(address, `peer="clients"`, map[string]*uint64{"bfsd_link_bytes_total": &t.Bytes}); err != nil {
			return t, err
		}
	}
	return t, nil
}

// metrics returns a process's page of metrics.
func (k *cluster) metrics(ctx context.Context, address string) (string, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+"/metrics", nil)
	if err != nil {
		return "", err
	}
	dial := func(ctx context.Context, _, address string) (net.Conn, error) {
		return k.server.launcher.dial(ctx, address)
	}
	patient := http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: dial}, Timeout: time.Minute}
	response, err := patient.Do(request)
	if err != nil {
		return "", fmt.Errorf("read the metrics: %w", err)
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return "", fmt.Errorf("read the metrics of %s: %s", address, response.Status)
	}
	page, err := io.ReadAll(response.Body)
	return string(page), err
}

// sumOf adds up the series of a counter that have a label; "": all.
func sumOf(page, name, label string) (sum uint64, err error) {
	found := false
	for line := range strings.SplitSeq(page, "\n") {
		if series, text, _ := strings.Cut(line, " "); strings.HasPrefix(series, name) && strings.Contains(series, label) {
			value, err := strconv.ParseFloat(text, 64)
			if err != nil {
				return 0, fmt.Errorf("read %s: %w", name, err)
			}
			sum, found = sum+uint64(value), true
		}
	}
	if !found {
		return 0, fmt.Errorf("there is no metric %s", name)
	}
	return sum, nil
}
