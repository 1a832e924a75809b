package follow

// For the fuzzers.
var (
	ReadAnswer  = readAnswer
	AnswerLines = answerLines
	Parse       = parse
	Extend      = stored.extend
)
