package main

import (
	"bufio"
	"context"
	"fmt"
	"net/http"
	"strconv"
	"strings"
)

// metrics are the gateway's samples, by name and labels as /metrics prints them.
type metrics map[string]float64

func (c *cluster) metrics(ctx context.Context) (metrics, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+c.status+"/metrics", nil)
	if err != nil {
		return nil, err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, fmt.Errorf("reading the gateway's metrics: %w", err)
	}
	defer response.Body.Close()
	m := metrics{}
	lines := bufio.NewScanner(response.Body)
	for lines.Scan() {
		series, text, _ := strings.Cut(lines.Text(), " ")
		if value, err := strconv.ParseFloat(text, 64); err == nil {
			m[series] = value
		}
	}
	return m, lines.Err()
}

func (m metrics) replies(replica int, outcome string) float64 {
	return m[fmt.Sprintf(`bfsd_client_replies_total{outcome=%q,replica="%d"}`, outcome, replica)]
}
