// Package measure is shared by the benchmarks: it describes the machine, computes statistics, and writes observations
// and summaries. It does not know what is measured.
//
// Start reading at Recorder; Statistic summarises observations.
package measure
