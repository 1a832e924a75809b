// Command suite serves make test and make test-long. Its files are the output of go test -json.
//
//	suite long              prints the pattern that selects the tests of make test-long
//	suite large             prints that of make test-hours
//	suite hours             prints that of make test-hours BRIEF=1
//	suite show              prints the results and failures in its standard input
//	suite late FILE...      prints the arguments of go test that repeat the tests which ran out of time
//	suite report FILE...    names packages over their budget, what this machine left out, and second tries
//	suite census FILE...    fails for each test of the tree that these runs have missed, and names second tries
package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
)

var errUsage = errors.New("usage: suite long | suite large | suite hours | suite show | suite late FILE | suite report FILE | suite census FILE")

func main() {
	if err := run(os.Args[1:], os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "suite:", err)
		os.Exit(1)
	}
}

func run(args []string, out io.Writer) error {
	if len(args) == 1 && selectors[args[0]] != nil {
		names, err := testsOf(args[0], os.DirFS("."))
		return printPattern(out, names, err)
	}
	if len(args) == 1 && args[0] == "large" {
		names, err := largeTests(os.DirFS("."))
		return printPattern(out, names, err)
	}
	if len(args) == 1 && args[0] == "show" {
		return show(os.Stdin, out)
	}
	if len(args) < 2 {
		return errUsage
	}
	var r report
	for _, path := range args[1:] {
		if err := r.readFile(path); err != nil {
			return err
		}
	}
	switch args[0] {
	case "late":
		r.late.printArguments(out)
	case "report":
		r.print(out)
		r.late.print(out)
	case "census":
		err := r.census.check(os.DirFS("."), out)
		r.late.print(out)
		return err
	default:
		return errUsage
	}
	return nil
}

// printPattern prints the pattern that selects these tests, unless the search for them has failed.
func printPattern(out io.Writer, names []string, err error) error {
	if err == nil {
		fmt.Fprintf(out, "^(%s)$\n", strings.Join(names, "|"))
	}
	return err
}
