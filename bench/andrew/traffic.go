package main

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// traffic is what the front ends and the replicas exchange. It includes the prober's calls, and the
// few that front ends make by themselves.
type traffic struct {
	Calls uint64 `json:"calls"` // of all gateways
	Bytes uint64 `json:"bytes"` // of all front ends' messages in both directions, without TLS and TCP
}

// traffic returns the counts since the cluster's start. All replicas must run.
func (k *cluster) traffic(ctx context.Context) (t traffic, err error) {
	for _, gateway := range k.server.endpoints() {
		calls, err := k.metric(ctx, gateway.status, "bfsd_client_calls_started_total", "")
		if err != nil {
			return t, err
		}
		t.Calls += calls
	}
	for _, address := range k.status {
		bytes, err := k.metric(ctx, address, "bfsd_link_bytes_total", `peer="clients"`)
		if err != nil {
			return t, err
		}
		t.Bytes += bytes
	}
	return t, nil
}

// metric adds up the series of a process's counter that have a label; "": all.
func (k *cluster) metric(ctx context.Context, address, name, label string) (sum uint64, err error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+"/metrics", nil)
	if err != nil {
		return 0, err
	}
	dial := func(ctx context.Context, _, address string) (net.Conn, error) {
		return k.server.launcher.dial(ctx, address)
	}
	patient := http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: dial}, Timeout: time.Minute}
	response, err := patient.Do(request)
	if err != nil {
		return 0, fmt.Errorf("read %s: %w", name, err)
	}
	defer response.Body.Close()
	found, lines := false, bufio.NewScanner(response.Body)
	for lines.Scan() {
		if series, text, _ := strings.Cut(lines.Text(), " "); strings.HasPrefix(series, name) && strings.Contains(series, label) {
			value, err := strconv.ParseFloat(text, 64)
			if err != nil {
				return 0, fmt.Errorf("read %s: %w", name, err)
			}
			sum, found = sum+uint64(value), true
		}
	}
	if !found && lines.Err() == nil {
		return 0, fmt.Errorf("%s has no metric %s (%s)", address, name, response.Status)
	}
	return sum, lines.Err()
}
