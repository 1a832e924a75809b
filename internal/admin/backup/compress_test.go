package backup

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"syscall"
	"testing"
	"testing/iotest"
)

func TestCompressedBackupsAreReadToTheirEnd(t *testing.T) {
	b := newBuild(t)
	b.file(b.root(), "file", 0o644, make([]byte, 10_000))
	plain := archive(t, b.fs)
	for _, name := range []string{"b.tar.gz", "B.TGZ", "b.tar.zst"} {
		var out bytes.Buffer
		err := Compress(&out, name, func(w io.Writer) error { _, err := w.Write(plain); return err })
		data := out.Bytes()
		if err != nil || len(data) > len(plain)/2 || !Compressed(bytes.NewReader(data)) {
			t.Fatalf("%s has %d bytes of %d: %v", name, len(data), len(plain), err)
		}
		if got, err := Read(bytes.NewReader(data), Options{}); err != nil || got.State.Root() != b.fs.Root() {
			t.Errorf("%s: another state: %v", name, err)
		}
		for _, length := range []int{5, len(data) / 2, len(data) - 1} {
			if _, err := Read(bytes.NewReader(data[:length]), Options{}); !errors.Is(err, ErrDamaged) {
				t.Errorf("%s, cut after %d bytes: %v", name, length, err)
			}
			failing := io.MultiReader(bytes.NewReader(data[:length]), iotest.ErrReader(syscall.EIO))
			if _, err := Read(failing, Options{}); !errors.Is(err, syscall.EIO) || errors.Is(err, ErrDamaged) {
				t.Errorf("%s, on a disk that fails after %d bytes: %v", name, length, err)
			}
		}
	}
}

// pzstd puts a frame that readers skip before each of its own.
func TestAnArchiveMayBeginWithASkippableFrame(t *testing.T) {
	b := newBuild(t)
	out := bytes.NewBufferString("\x50\x2a\x4d\x18\x04\x00\x00\x00size")
	if err := Compress(out, "b.tar.zst", func(w io.Writer) error { _, err := w.Write(archive(t, b.fs)); return err }); err != nil {
		t.Fatal(err)
	}
	if got, err := Read(out, Options{}); err != nil || got.State.Root() != b.fs.Root() {
		t.Errorf("another state: %v", err)
	}
}

func TestAnotherCompressionIsNamedAndIsNoDamage(t *testing.T) {
	if _, err := Read(strings.NewReader("\xfd7zXZ\x00"), Options{}); err == nil || errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), "xz -dc") {
		t.Errorf("the error is %v", err)
	}
}
