package clusterdir

import (
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"bfsd/internal/test/prereq"
	"bfsd/replica/auth"
)

func TestOnlyKeysThatAKubeletOpenedBecomePrivate(t *testing.T) {
	const volume, made, same, stranger = fs.ModeSetgid | 0o775, "key.epoch-1.1-00", -1, 54321
	for _, test := range []struct {
		name, file             string
		dirMode, mode          fs.FileMode
		dirGroup, owner, group int
		private                bool
	}{
		{"fsGroup", made, volume, 0o660, same, same, same, true},
		{"an ordinary directory", made, 0o775, 0o660, same, same, same, false},
		{"open to all", made, volume, 0o664, same, same, same, false},
		{"a given key", "key", volume, 0o660, same, same, same, false},
		{"another owner", made, volume, 0o660, same, stranger, same, false},
		{"another group", made, volume, 0o660, same, same, stranger, false},
		{"the volume of another group", made, volume, 0o660, stranger, same, stranger, false},
	} {
		t.Run(test.name, func(t *testing.T) {
			if max(test.owner, test.group) == stranger {
				prereq.Root(t) // to give files away
			}
			dir := t.TempDir()
			path := filepath.Join(dir, test.file)
			err := errors.Join(
				os.WriteFile(path, nil, 0o600), os.Chown(path, test.owner, test.group), os.Chmod(path, test.mode),
				os.Chown(dir, same, test.dirGroup), os.Chmod(dir, test.dirMode),
				KeepKeysPrivate(dir, slog.New(slog.DiscardHandler)),
			)
			if err != nil {
				t.Fatal(err)
			}
			info, err := os.Stat(path)
			if err != nil {
				t.Fatal(err)
			}
			if auth.Private(info) != test.private {
				t.Errorf("the key has the mode %v", info.Mode())
			}
		})
	}
}
