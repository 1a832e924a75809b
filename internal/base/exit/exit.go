// Package exit has the exit codes of bfsd, for scripts, and attaches them to errors. It also lets
// steps that must not be cut short delay the end of an interrupted command.
package exit

import "errors"

// Exit codes.
const (
	OK       = 0
	Failure  = 1 // the command failed; the message says why
	Usage    = 2 // the command line is wrong
	PortBusy = 3 // another program uses an address to listen on
	NoQuorum = 4 // status, backup create and signed commands: fewer than 2f+1 replicas answer, so the file system is down
	Damaged  = 5 // backup restore: the backup is damaged, or its signatures are invalid
	Unwell   = 6 // doctor: a check failed
)

type codedError struct {
	error

	code int
}

// Unwrap implements the interface of errors.Is and errors.As.
func (e codedError) Unwrap() error { return e.error }

// With attaches an exit code to an error.
func With(code int, err error) error { return codedError{err, code} }

// Code is the exit code for an error: the outermost that is attached, or else Failure.
func Code(err error) int {
	var coded codedError
	switch {
	case err == nil:
		return OK
	case errors.As(err, &coded):
		return coded.code
	}
	return Failure
}
