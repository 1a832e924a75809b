package workload

import (
	"context"
	"errors"
	"fmt"
	"path"
	"strings"
)

// database is the script of SQLite's shell with its defaults. Each statement is a transaction, and
// takes locks. It needs a mount.
type database struct{ w Spec }

const (
	databaseFile    = "database"
	insertsPerScale = 4
	queriesPerScale = 10
)

func (d database) rows() int { return insertsPerScale * d.w.Scale }

// query returns a statement that reads all rows, and its output.
func (d database) query() (statement, output string) {
	n := d.rows()
	return "select count(*), sum(a) from t;\n", fmt.Sprintf("%d|%d\n", n, n*(n+1)/2)
}

func (database) size() (files int, bytes int64) { return 1, 8 << 10 }

func (database) prepare(_ context.Context, fs FileSystem, _ string) error {
	if _, mounted := fs.(*OSFS); !mounted {
		return errors.New("the workload sqlite needs a mount")
	}
	return findProgram(PhaseInserts, "sqlite3")
}

func (d database) run(ctx context.Context, r *phaseRun, p Phase) (float64, error) {
	r.tell(Mark{p, PhaseMiddle})
	if p == PhaseQueries {
		n := queriesPerScale * d.w.Scale
		statement, output := d.query()
		return float64(n), runSQL(ctx, r.root, strings.Repeat(statement, n), strings.Repeat(output, n))
	}
	var statements strings.Builder
	statements.WriteString("create table t (a);\n")
	for i := range d.rows() {
		fmt.Fprintf(&statements, "insert into t values (%d);\n", i+1)
	}
	return float64(d.rows()), runSQL(ctx, r.root, statements.String(), "")
}

// runSQL fails unless the statements print what is wanted.
func runSQL(ctx context.Context, dir, statements, want string) error {
	got, err := runProgram(ctx, dir, strings.NewReader(statements), "sqlite3", "-bail", "-init", "/dev/null", databaseFile)
	if err == nil && got != want {
		err = fmt.Errorf("the answers of %s: %w", path.Join(dir, databaseFile), ErrDiffers)
	}
	return err
}

func (d database) verify(ctx context.Context, fs FileSystem, root string) (v Verification, err error) {
	statement, output := d.query()
	err = v.file(fs, path.Join(root, databaseFile), func([]byte) error {
		return runSQL(ctx, root, "pragma integrity_check;\n"+statement, "ok\n"+output)
	})
	if err != nil {
		return v, err
	}
	return v, verifyDir(fs, root, []string{databaseFile})
}
