package audit

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"time"

	"bfsd/internal/base/atomicfile"
)

// cursorSaveEvery is how often the cursor file is written if only unselected records pass.
const cursorSaveEvery = 10 * time.Second

// ReadCursorFile returns nil if the file is missing, or is empty, as mktemp makes it.
func ReadCursorFile(name string) (*Cursor, error) {
	info, err := os.Stat(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() || info.Size() > 1<<10 { // saving would replace it
		return nil, errors.New("it is not a small regular file")
	}
	text, err := os.ReadFile(name)
	if err != nil || len(text) == 0 {
		return nil, err
	}
	cursor, err := ParseCursor(strings.TrimSpace(string(text)))
	if err != nil {
		return nil, fmt.Errorf("its content is %w", err)
	}
	return &cursor, nil
}

// cursorFile keeps a follower's position.
type cursorFile struct {
	name    string // "": it is not kept
	saved   Cursor
	savedAt time.Time
}

// save writes the file if the cursor has moved, and that is urgent or the last time is long ago.
func (f *cursorFile) save(cursor Cursor, urgent bool) error {
	due := urgent || time.Since(f.savedAt) >= cursorSaveEvery
	if f.name == "" || !due || (cursor == f.saved && !f.savedAt.IsZero()) {
		return nil
	}
	if err := atomicfile.Replace(f.name, []byte(cursor.String()+"\n"), 0o644); err != nil {
		return fmt.Errorf("saving the cursor: %w", err)
	}
	f.saved, f.savedAt = cursor, time.Now()
	return nil
}
