// Package metrics collects the metrics of bfsd's processes for Prometheus; those of the protocol are in package observe.
// It does not know how they are served. docs/metrics.md lists all.
package metrics

import "github.com/prometheus/client_golang/prometheus"

// collector describes no metrics in advance, because they come and go. Unlike a
// prometheus.CollectorFunc it does not run when it is registered, before a replica can answer.
type collector struct{ prometheus.CollectorFunc }

// Describe implements prometheus.Collector.
func (collector) Describe(chan<- *prometheus.Desc) {}

func gauge(name, help string, value float64) prometheus.Metric {
	return prometheus.MustNewConstMetric(prometheus.NewDesc(name, help, nil, nil), prometheus.GaugeValue, value)
}

func counter(name, help string, value float64) prometheus.Metric {
	return prometheus.MustNewConstMetric(prometheus.NewDesc(name, help, nil, nil), prometheus.CounterValue, value)
}

// oneIf is the value of a gauge for a condition.
var oneIf = map[bool]float64{true: 1}
