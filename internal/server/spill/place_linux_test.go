package spill

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"bfsd/internal/test/kit"
	"bfsd/internal/test/prereq"
)

// placeOfIndex fills an index with two tables, and returns their directory; "" stands for memory.
func placeOfIndex(t *testing.T, place Place) (dir string) {
	t.Helper()
	x := newIndex(place)
	for _, key := range []string{"a", "b"} {
		kit.Must(t, x.PutRecord([]byte(key), []byte(key)), x.Commit(), x.db.Flush())
	}
	got := ""
	_, err := x.Records(0, []byte("a"), []byte("b"), func(_, record []byte) bool {
		got += string(record)
		return true
	})
	kit.Must(t, err, x.Close())
	if got != "ab" {
		t.Errorf("the index has %q", got)
	}
	for _, table := range x.disk.moved {
		dir = table.file.dir
	}
	return dir
}

func TestTheIndexTakesTheBestPlaceThatWorks(t *testing.T) {
	output, input, tmp := t.TempDir(), t.TempDir(), t.TempDir()
	none := filepath.Join(tmp, "none")
	for _, tt := range []struct{ output, input, tmp, want string }{
		{output, input, tmp, output},
		{none, input, tmp, input},
		{"", input, none, input},
		{"", none, tmp, tmp},
		{"", none, none, ""},
	} {
		t.Setenv("TMPDIR", tt.tmp)
		var warnings []string
		got := placeOfIndex(t, Place{Output: tt.output, Input: tt.input, Warn: func(s string) { warnings = append(warnings, s) }})
		if got != tt.want {
			t.Errorf("%+v: the index lies in %q", tt, got)
		}
		warned := len(warnings) == 1 && strings.Contains(warnings[0], none)
		if (got == "" && !warned) || (got != "" && warnings != nil) {
			t.Errorf("%+v: the warnings are %q", tt, warnings)
		}
	}
}

// A name, even for a moment, would change the directory's time, and kill -9 could leave it behind.
func TestTheIndexChangesNothingInTheInput(t *testing.T) {
	input, past := t.TempDir(), time.Unix(1e9, 0)
	kit.Must(t, os.Chtimes(input, past, past))
	got := placeOfIndex(t, Place{Input: input})
	info, err := os.Stat(input)
	kit.Must(t, err)
	if got != input || !info.ModTime().Equal(past) {
		t.Errorf("the index lies in %q, and the input was changed at %v", got, info.ModTime())
	}
}

func TestTheIndexAvoidsAnInputThatIsReadOnlyOrAlmostFull(t *testing.T) {
	prereq.Root(t)
	for options, flags := range map[string]uintptr{"size=200m": 0, "size=1g": unix.MS_RDONLY} {
		input := t.TempDir()
		if err := unix.Mount("small", input, "tmpfs", flags, options); err != nil {
			prereq.Skip(t, "a privileged container", err)
		}
		t.Cleanup(func() { kit.Must(t, unix.Unmount(input, 0)) })
		if got := placeOfIndex(t, Place{Input: input}); got != os.TempDir() {
			t.Errorf("%s: the index lies in %q", options, got)
		}
	}
}
