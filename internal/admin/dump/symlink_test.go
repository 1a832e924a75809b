package dump

import (
	"os"
	"path/filepath"
	"testing"

	"bfsd/internal/test/kit"
)

func TestOnlyOwnLinksAreFollowed(t *testing.T) {
	dir, err := filepath.EvalSymlinks(t.TempDir())
	kit.Must(t, err)
	t.Chdir(dir)
	kit.Must(t, os.MkdirAll("disk/week", 0o700))
	for link, target := range map[string]string{
		"week": "disk/week", "disk/week/up": "../file", "first": "second", "second": dir + "/file",
		"loop": "loop", "unmounted": "missing/file", "planted": "file",
	} {
		kit.Must(t, os.Symlink(target, link))
	}
	wanted := map[string]string{"new": "new", "week/up": "disk/file", "first": dir + "/file", "loop": "", "unmounted": ""}
	if os.Geteuid() == 0 {
		kit.Must(t, os.Lchown("planted", 1000, 1000))
		wanted["planted"] = "planted"
	}
	for path, want := range wanted {
		warned := false
		got, err := followOwnLinks(path, func(string) { warned = true })
		if got != want || (err != nil) != (want == "") || warned != (path == "planted") {
			t.Errorf("%s leads to %q (%v, warned: %t), want %q", path, got, err, warned, want)
		}
	}
}
