package files

import (
	"errors"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"syscall"
	"testing"

	"github.com/go-git/go-billy/v5/util"

	"bfsd/internal/test/kit"
	"bfsd/internal/test/world"
)

func TestOnlyShowSnapshotsLetsAWebServerServeRemovedFiles(t *testing.T) {
	simulate(t, nil, func(t *testing.T, w *world.World) {
		writer := open(w, options(w, "two")).Billy(t.Context(), User{})
		kit.Must(t, util.WriteFile(writer, "site/passwords", []byte("secret"), 0o666),
			writer.Symlink(".snapshot/hourly", "site/relative"), writer.Symlink("/.snapshot/hourly/site", "absolute"))
		snapshot(w, "hourly")
		w.Must(writer.Remove("site/passwords"))
		type way struct{ sub, path string }
		fromRoot := []way{
			{".", ".snapshot/hourly/site/passwords"},
			{".", "absolute/passwords"},
			{"site", ".snapshot/hourly/passwords"},
			{"site", "relative/passwords"},
			{"site/.snapshot", "hourly/passwords"},
			{"absolute", "passwords"},
		}
		for _, export := range []string{".snapshot", "site/.snapshot/hourly", "absolute"} {
			o := options(w, "one")
			o.Export = export
			if _, err := Open(t.Context(), o); !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, syscall.ENOTDIR) {
				t.Errorf("Open with the export %s returns %v", export, err)
			}
		}
		for name, test := range map[string]struct {
			options   Options
			ways      []way
			fs, billy bool // they read the removed file
		}{
			"default":          {Options{}, fromRoot, false, true},
			"loose":            {Options{LooseSub: true}, fromRoot, false, true},
			"shown":            {Options{ShowSnapshots: true}, fromRoot, true, true},
			"shown and hidden": {Options{ShowSnapshots: true, HideSnapshots: true}, fromRoot, false, false},
			"export":           {Options{Export: "site"}, []way{{".", ".snapshot/hourly/passwords"}}, false, true},
		} {
			o, key := test.options, options(w, "one")
			o.Config, o.Key, o.dial = key.Config, key.Key, key.dial
			c := open(w, o)
			want := map[bool]int{true: http.StatusOK, false: http.StatusNotFound}[test.fs]
			for _, way := range test.ways {
				answer := httptest.NewRecorder()
				server := http.FileServerFS(must(fs.Sub(c.FS(t.Context(), User{}), way.sub)))
				server.ServeHTTP(answer, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/"+way.path, nil))
				if answer.Code != want {
					t.Errorf("%s: GET %s in %s has status %d", name, way.path, way.sub, answer.Code)
				}
				if _, err := c.Billy(t.Context(), User{}).Stat(way.sub + "/" + way.path); (err == nil) != test.billy {
					t.Errorf("%s: Billy's Stat of %s in %s returns %v", name, way.path, way.sub, err)
				}
			}
			w.Must(c.Close())
		}
	})
}
