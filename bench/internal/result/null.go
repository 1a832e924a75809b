package result

// NullTerms explains the words in the tables of bench/null.
var NullTerms = []string{
	"An operation such as 0/4k has an argument of 0 bytes and a result of 4 KiB, and does nothing. " +
		"A read-write operation (rw) is ordered by the replicas; a read-only one (ro) is not.",
	"Each client has one call in flight. p50, p99 and p99.9 are percentiles of the calls' latency; p50 is the median.",
}
