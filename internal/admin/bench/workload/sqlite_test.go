package workload

import (
	"errors"
	"testing"

	"bfsd/internal/test/kit"
	"bfsd/internal/test/prereq"
)

func TestALostRowIsNoticed(t *testing.T) {
	prereq.Program(t, "sqlite3")
	root, w := t.TempDir(), Spec{Name: SQLite, Scale: 1, Phases: []Phase{PhaseQueries}}
	_, err := Run(t.Context(), NewSharedOSFS(""), root, w, ignoreMark)
	kit.Must(t, err)
	_, err = Verify(t.Context(), NewSharedOSFS(""), root, w)
	kit.Must(t, err)
	kit.Must(t, runSQL(t.Context(), root, "delete from t where a = 2;", ""))
	_, err = Verify(t.Context(), NewSharedOSFS(""), root, w)
	if !errors.Is(err, ErrDiffers) {
		t.Errorf("got %v", err)
	}
}
