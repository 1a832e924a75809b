// Package scrape reads counters and gauges for tests. A missing metric fails the test: taken for
// zero, it would pass every check that nothing has gone wrong. Any goroutine may use the package.
package scrape

import (
	"regexp"
	"strconv"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
)

// Metrics are the values of one moment.
type Metrics struct {
	t      testing.TB
	values map[string]map[string]float64 // by name and first label
}

// Gather reads a registry.
func Gather(t testing.TB, from prometheus.Gatherer) Metrics {
	t.Helper()
	m := Metrics{t, map[string]map[string]float64{}}
	families, err := from.Gather()
	if err != nil {
		t.Errorf("gathering metrics: %v", err)
		return m
	}
	for _, family := range families {
		for _, series := range family.GetMetric() {
			var label string
			if labels := series.GetLabel(); len(labels) > 0 {
				label = labels[0].GetValue()
			}
			if series.GetCounter() != nil || series.GetGauge() != nil {
				m.add(family.GetName(), label, series.GetCounter().GetValue()+series.GetGauge().GetValue())
			}
			if series.GetHistogram() != nil {
				m.add(family.GetName()+"_count", label, float64(series.GetHistogram().GetSampleCount()))
			}
		}
	}
	return m
}

// sample matches a name, the first label's value if there is one, and a number.
var sample = regexp.MustCompile(`(?m)^(\w+)(?:\{\w+="([^"]*)".*\})? (\S+)$`)

// Parse reads what a process serves at /metrics.
func Parse(t testing.TB, page string) Metrics {
	t.Helper()
	m := Metrics{t, map[string]map[string]float64{}}
	for _, found := range sample.FindAllStringSubmatch(page, -1) {
		value, err := strconv.ParseFloat(found[3], 64)
		if err != nil {
			t.Errorf("reading the metric %s: %v", found[1], err)
			return m
		}
		m.add(found[1], found[2], value)
	}
	return m
}

func (m Metrics) add(name, label string, value float64) {
	if !m.Has(name) {
		m.values[name] = map[string]float64{}
	}
	m.values[name][label] += value
}

// Has reports whether a metric is there.
func (m Metrics) Has(name string) bool { return m.values[name] != nil }

// ByLabel returns a metric's sums for each value of the label that is first in the alphabet.
func (m Metrics) ByLabel(name string) map[string]float64 {
	m.t.Helper()
	if !m.Has(name) {
		m.t.Errorf("there is no counter or gauge %s", name)
	}
	return m.values[name]
}

// Value returns the sum of a metric's series.
func (m Metrics) Value(name string) (sum float64) {
	m.t.Helper()
	for _, value := range m.ByLabel(name) {
		sum += value
	}
	return sum
}
