package main

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"time"
)

const listFile = ".ci/mutations.tsv"

// quickMost is the processor time of a quick bug's test, without and with the bug together.
const quickMost = 700 * time.Millisecond

// bug is a line of the list. Several bugs can have one name.
type bug struct {
	name, file, edit string
	line             int
	named            check // the test that must catch it, if its name has one
	last             check // what last caught it, or else named
	slow             bool  // last is a test of the core, and took more than quickMost

	before, after []byte   // the file without and with the bug
	branches      []branch // none if the bug needs a build of its own
}

// check is a package and one of its tests, or "seed" or "siege" and a seed of the simulator.
// As a step of a hunt it has a pattern of tests, or the first of many seeds.
type check struct{ where, what string }

func parseCheck(text string) check {
	where, what, _ := strings.Cut(text, " ")
	return check{where, what}
}

func (c check) String() string { return c.where + " " + c.what }

func (c check) isSeed() bool { return c.where == "seed" || c.where == "siege" }

// readList returns all bugs, or an error for each that no longer applies.
func readList(ctx context.Context) ([]*bug, error) {
	list, err := os.ReadFile(listFile)
	if err != nil {
		return nil, err
	}
	var bugs []*bug
	var errs []error
	for i, line := range strings.Split(string(list), "\n") {
		if line == "" || line[0] == '#' {
			continue
		}
		b := &bug{line: i + 1}
		err := b.parse(line)
		if err == nil {
			err = b.apply(ctx)
		}
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("%s:%d: %w", listFile, b.line, err))
		}
		bugs = append(bugs, b)
	}
	return bugs, errors.Join(errs...)
}

func (b *bug) parse(line string) (err error) {
	line, b.slow = strings.CutSuffix(line, "\tslow")
	fields := strings.Split(line, "\t")
	if len(fields) < 3 || len(fields) > 4 {
		return fmt.Errorf("%d fields: want three or four, with tabs between them", len(fields))
	}
	b.name, b.file, b.edit = fields[0], fields[1], fields[2]
	b.named, err = namedTest(b.name)
	b.last = b.named
	if err != nil || len(fields) == 3 {
		return err
	}
	b.last = parseCheck(fields[3])
	if b.named != (check{}) && !strings.HasPrefix(b.last.String(), b.named.String()+"/") {
		return fmt.Errorf("%v is no subtest of %v: delete the last field", b.last, b.named)
	}
	return nil
}

func namedTest(name string) (check, error) {
	kind, test, _ := strings.Cut(name, ":")
	switch {
	case kind == "sim", strings.HasPrefix(name, "rule:TestEpochs_"):
		return check{simulator, test}, nil
	case kind == "rule":
		return check{core, test}, nil
	case kind != "guard":
		return check{}, nil
	}
	page, err := os.ReadFile("TESTING.md")
	if err != nil {
		return check{}, err
	}
	found := regexp.MustCompile("`([a-z0-9/]+)\\." + regexp.QuoteMeta(test) + "`").FindSubmatch(page)
	if found == nil {
		return check{}, fmt.Errorf("no guard of TESTING.md names %s", test)
	}
	return check{string(found[1]), test}, nil
}

func (b *bug) apply(ctx context.Context) (err error) {
	b.before, err = os.ReadFile(b.file)
	if err != nil {
		return err
	}
	b.after, err = exec.CommandContext(ctx, "perl", "-0pe", b.edit, b.file).CombinedOutput()
	if err != nil {
		return fmt.Errorf("perl: %w: %s", err, b.after)
	}
	if bytes.Equal(b.before, b.after) {
		return fmt.Errorf("%s changes nothing in %s: bring it up to date", b.name, b.file)
	}
	if b.isInGo() {
		b.branches, err = branchesOf(b)
	}
	return err
}

// id does not depend on the line, so a new bug leaves other packages in Go's cache.
func (b *bug) id() string {
	sum := sha256.Sum256([]byte(b.file + "\t" + b.edit))
	return hex.EncodeToString(sum[:8])
}

func (b *bug) isInGo() bool { return strings.HasSuffix(b.file, ".go") }

func (b *bug) isNamed(name string) bool {
	prefix, open := strings.CutSuffix(name, "*")
	return b.name == name || (open && strings.HasPrefix(b.name, prefix))
}

// isQuick selects the bugs that one test program catches without real time or goroutines. Seeds are
// deterministic too, but any change of the protocol can outdate them.
func (b *bug) isQuick() bool { return b.last.where == core && !b.slow && len(b.branches) > 0 }

// record rewrites the bug's line. It reads the list again, because a developer may have edited it.
func (b *bug) record(by check, cost time.Duration) error {
	list, err := os.ReadFile(listFile)
	if err != nil {
		return err
	}
	start := b.name + "\t" + b.file + "\t" + b.edit
	line := start
	if by != b.named {
		line += "\t" + by.String()
	}
	if by.where == core && cost > quickMost {
		line += "\tslow"
	}
	old := regexp.MustCompile("(?m)^" + regexp.QuoteMeta(start) + "(\t.*)?$")
	// Another run must never read half a list.
	next := fmt.Sprint(listFile, ".", os.Getpid())
	if err := os.WriteFile(next, old.ReplaceAllLiteral(list, []byte(line)), 0o644); err != nil {
		return err
	}
	return os.Rename(next, listFile)
}
