// Command suite serves make test and make test-long.
//
//	suite long              prints the pattern that selects the tests of make test-long
//	suite report FILE...    sums up the output of go test -json: packages over their budget, and what this machine left out
//	suite census FILE...    fails for each test of the tree that these runs have missed
package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
)

func main() {
	if err := run(os.Args[1:], os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "suite:", err)
		os.Exit(1)
	}
}

func run(args []string, out io.Writer) error {
	switch {
	case len(args) == 1 && args[0] == "long":
		names, err := longTests(os.DirFS("."))
		if err != nil {
			return err
		}
		fmt.Fprintf(out, "^(%s)$\n", strings.Join(names, "|"))
		return nil
	case len(args) > 1 && (args[0] == "report" || args[0] == "census"):
		var r report
		for _, path := range args[1:] {
			if err := r.readFile(path); err != nil {
				return err
			}
		}
		if args[0] == "census" {
			return r.census.check(os.DirFS("."), out)
		}
		r.print(out)
		return nil
	}
	return errors.New("usage: suite long | suite report FILE | suite census FILE")
}
