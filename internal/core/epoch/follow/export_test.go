package follow

// For the fuzzers.
var (
	ReadAnswer = readAnswer
	Parse      = parse
	Extend     = stored.extend
)
