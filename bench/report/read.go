package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"bfsd/bench/internal/result"
	"bfsd/internal/admin/bench/measure"
)

const summaryBytesMax = 64 << 20

// head has the common fields of the benchmarks' summaries.
type head struct {
	Date    time.Time       `json:"date"`
	Command []string        `json:"command"`
	Machine measure.Machine `json:"machine"`
}

// measurement is the summary in a directory: one of the three kinds.
type measurement struct {
	dir    string
	head   head
	andrew *andrewSummary
	null   *nullSummary
	wan    *result.WideArea
}

type (
	andrewSummary result.Files
	andrewTarget  = result.Target
)

// nullSummary has the used fields of bench/null's summary.
type nullSummary struct {
	LoadBefore        float64            `json:"load_before"`
	Durability        string             `json:"durability"`
	Latency           string             `json:"latency"`
	ViewChangeTimeout float64            `json:"view_change_timeout"`
	Gateways          int                `json:"gateways"`
	Runs              int                `json:"runs"`
	Echo              *measure.Statistic `json:"tcp_echo_p50"`
	Entries           []nullEntry        `json:"entries"`
}

type nullEntry struct {
	Part         string             `json:"part"`
	Target       string             `json:"target"`
	Replicas     int                `json:"replicas"`
	Off          string             `json:"switched_off"`
	Interval     int                `json:"checkpoint_interval"`
	StateMiB     int64              `json:"state_mib"`
	Mode         string             `json:"mode"`
	Op           string             `json:"op"`
	Clients      int                `json:"clients"`
	Runs         int                `json:"runs"`
	Failed       int                `json:"failed"`
	P50          *measure.Statistic `json:"p50"`
	P99          *measure.Statistic `json:"p99"`
	P999         *measure.Statistic `json:"p999"`
	LongestPause *measure.Statistic `json:"longest_pause"`
	Throughput   *measure.Statistic `json:"throughput"`
}

// read reads a directory's summary. It returns os.ErrNotExist if there is none.
func read(dir string) (m measurement, err error) {
	name := filepath.Join(dir, "summary.json")
	info, err := os.Stat(name)
	if err != nil {
		return m, fmt.Errorf("read the results: %w", err)
	}
	if info.Size() > summaryBytesMax {
		return m, fmt.Errorf("read the results: %s has %d bytes, more than any benchmark writes", name, info.Size())
	}
	text, err := os.ReadFile(name)
	if err != nil {
		return m, fmt.Errorf("read the results: %w", err)
	}
	if m, err = parse(text); err != nil {
		return m, fmt.Errorf("read %s: %w", name, err)
	}
	m.dir = filepath.Base(dir)
	return m, nil
}

// parse recognises the benchmark that wrote a summary by its fields.
func parse(text []byte) (m measurement, err error) {
	var fields map[string]json.RawMessage
	if err := cmp.Or(json.Unmarshal(text, &m.head), json.Unmarshal(text, &fields)); err != nil {
		return m, err
	}
	has := func(name string) bool { _, ok := fields[name]; return ok }
	switch {
	case has("targets"):
		err = json.Unmarshal(text, &m.andrew)
		m.andrew.Workload = cmp.Or(m.andrew.Workload, "andrew") // old files had only one
	case has("entries"):
		err = json.Unmarshal(text, &m.null)
	case has("groups") && has("regions"):
		err = json.Unmarshal(text, &m.wan)
	default:
		err = errors.New("this is not a summary of bench/andrew, bench/null or bench/wan")
	}
	return m, err
}
