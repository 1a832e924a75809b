// Command suite runs go test for the parts of the tiers (internal/test/tiers.mk), and takes the same
// arguments. Packages begin with ./ or bfsd/. It adds two things:
//
//   - A test whose guest kernel has frozen gets a second try (late.go). A failure is final.
//   - The last line counts the tests that this machine cannot run (skips.go).
package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"

	"bfsd/internal/test/prereq"
	"bfsd/internal/test/tier"
)

func main() {
	if err := run(os.Args[1:], os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "suite:", err)
		os.Exit(1)
	}
}

func run(args []string, out io.Writer) error {
	first := newResults(out)
	err := first.goTest(args, tier.FirstTry+"=1")
	late := first.late.skipped
	if err == nil && len(late) > 0 {
		err = newResults(out).goTest(secondTry(args, late), tier.FirstTry+"=")
		printLate(out, late)
	}
	printLacking(out, first.lacking.skipped)
	return err
}

// event is a line of go test -json.
type event struct{ Action, Package, Test, Output string }

// results follows one run of go test.
type results struct {
	display       *display
	late, lacking *skips
}

func newResults(out io.Writer) *results {
	return &results{newDisplay(out), newSkips(tier.RanOutOfTime), newSkips(prereq.Lacks)}
}

// goTest leaves go vet to make lint.
func (r *results) goTest(args []string, variable string) error {
	cmd := exec.Command("go", append([]string{"test", "-json", "-vet=off"}, args...)...) //nolint:noctx // go test has its own deadline
	cmd.Env = append(os.Environ(), variable)
	cmd.Stderr = os.Stderr
	events, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	err = r.read(events)
	events.Close() // after an error, go test must not wait for a reader
	return errors.Join(err, cmd.Wait())
}

func (r *results) read(events io.Reader) error {
	for d := json.NewDecoder(events); ; {
		var e event
		err := d.Decode(&e)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("reading the output of go test: %w", err)
		}
		r.display.add(e)
		r.late.add(e)
		r.lacking.add(e)
	}
}
