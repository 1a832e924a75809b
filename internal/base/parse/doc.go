// Package parse reads the sizes, counts, durations and names that people type, in flags and in
// files. Each function understands a form or says what to write instead. Its error begins with the
// quoted text, so that the caller can put the flag or field in front. The package knows no setting
// and no setting's bounds. Start reading at number.go.
package parse
