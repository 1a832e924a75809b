package conformance

import (
	"errors"
	"fmt"
	"os"
	"slices"
)

func (f *ioFile) allocate(s *IO) error {
	if s.Len == 0 {
		return nil
	}
	f.grow(s.At + int64(s.Len))
	return allocate(f.fd, s.At, int64(s.Len))
}

func (f *ioFile) punch(s *IO) error {
	if s.Len == 0 {
		return nil
	}
	clear(f.slice(s))
	return punch(f.fd, s.At, int64(s.Len))
}

// readSparse checks that a program which skips the holes gets the whole file.
func (f *ioFile) readSparse(*IO) error {
	all, err := extents(f.fd)
	if err != nil {
		return fmt.Errorf("lseek: %w", err)
	}
	got := make([]byte, len(f.model))
	for _, e := range all {
		if e[1] > int64(len(got)) {
			return fmt.Errorf("data end at %d, and the file at %d", e[1], len(got))
		}
		copy(got[e[0]:], f.model[e[0]:e[1]])
	}
	return differs(got, f.model, 0)
}

// copyBack copies a range to half its offset by way of another file, because within one file the
// client does not ask the server to copy.
func (f *ioFile) copyBack(s *IO) error {
	via, err := os.Create(f.req.Path + ".copy")
	if err != nil {
		return err
	}
	want := slices.Clone(f.slice(s))
	out, errOut := copyAll(f.fd, s.At, int(via.Fd()), 0, s.Len)
	back, errBack := copyAll(int(via.Fd()), 0, f.fd, s.At/2, s.Len)
	if err := errors.Join(errOut, errBack, via.Close(), os.Remove(via.Name())); err != nil {
		return fmt.Errorf("copy_file_range: %w", err)
	}
	if out != len(want) || back != len(want) {
		return fmt.Errorf("copied %d bytes out and %d back, want %d", out, back, len(want))
	}
	f.store(s.At/2, want)
	return nil
}
