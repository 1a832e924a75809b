package files

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/go-git/go-billy/v5"
	"github.com/go-git/go-billy/v5/osfs"
	"github.com/go-git/go-billy/v5/util"

	"bfsd/internal/test/kit"
	"bfsd/internal/test/simnet"
	"bfsd/internal/test/tier"
	"bfsd/internal/test/world"
)

// twins is a cluster and a local directory that get the same work. go-git has such a test in
// internal/test/e2e, because it is no dependency of ours.
type twins struct {
	*rand.Rand
	t       *testing.T
	cluster *Cluster
	dir     string
	usual   map[string]time.Duration // how long each kind of work takes
	ended   int                      // contexts that ended during their work
}

// try runs work with a context that ends at a random moment, and reports whether it has succeeded.
// The first of its kind has no limit.
func (w *twins) try(kind string, work func(context.Context) error) bool {
	if w.usual[kind] == 0 {
		w.usual[kind] = 1 + timeOf(func() { kit.Must(w.t, work(context.Background())) })
		return true
	}
	ctx := kit.Within(w.t, time.Duration(w.Int64N(int64(w.usual[kind]))))
	err := work(ctx)
	if ctx.Err() != nil {
		w.ended++
	}
	if err != nil && (ctx.Err() == nil || !errors.Is(err, context.DeadlineExceeded)) {
		w.t.Fatalf("%s: %v", kind, err)
	}
	return err == nil
}

func (w *twins) site(ctx context.Context) fs.FS {
	return must(fs.Sub(w.cluster.FS(ctx, User{}), "site"))
}

func (w *twins) localSite() fs.FS { return os.DirFS(w.dir + "/site") }

var siteNames = []string{"a.txt", "d/b.txt", "d/e/ü c.txt"}

func (w *twins) randomSite() fs.FS {
	site := fstest.MapFS{}
	for i, name := range siteNames {
		var text []byte
		for size := w.IntN(1 + tier.Daily(20_000, 600_000)*i*i); len(text) < size; {
			text = fmt.Appendln(text, w.IntN(1e6))
		}
		site[name] = &fstest.MapFile{Data: text}
	}
	return site
}

type archiveWriter interface {
	AddFS(fs.FS) error
	io.Closer
}

func pack(w archiveWriter, from fs.FS) error { return errors.Join(w.AddFS(from), w.Close()) }

// untar replaces each file by a temporary one.
func untar(to billy.Filesystem, archive []byte) error {
	r := tar.NewReader(bytes.NewReader(archive))
	for {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if must(h, err).Typeflag != tar.TypeReg {
			continue
		}
		tmp, err := to.Create("site/tmp")
		if err != nil {
			return err
		}
		if err := errors.Join(second(io.Copy(tmp, r)), tmp.Close(), to.Rename("site/tmp", "site/"+h.Name)); err != nil {
			return err
		}
	}
}

// unpack also makes modes and times equal, which depend on the umask and the clock.
func (w *twins) unpack() {
	var archive bytes.Buffer
	kit.Must(w.t, pack(tar.NewWriter(&archive), w.randomSite()))
	if w.try("untar", func(ctx context.Context) error { return untar(w.cluster.Billy(ctx, User{}), archive.Bytes()) }) {
		kit.Must(w.t, untar(osfs.New(w.dir), archive.Bytes()))
	}
	files, then := w.cluster.as(context.Background(), User{}), time.Unix(1e9, 0)
	for _, name := range append([]string{".", "d", "d/e"}, siteNames...) {
		local := w.dir + "/site/" + name
		kit.Must(w.t, os.Chmod(local, 0o750), os.Chtimes(local, then, then))
		name = "site/" + name
		kit.Must(w.t, files.Chmod(name, 0o750), files.Chtimes(name, then, then), files.Chown(name, os.Getuid(), os.Getgid()))
	}
}

func (w *twins) compareTar() {
	var got, want bytes.Buffer
	kit.Must(w.t, pack(tar.NewWriter(&want), w.localSite()))
	packSite := func(ctx context.Context) error {
		got.Reset()
		return pack(tar.NewWriter(&got), w.site(ctx))
	}
	if !w.try("tar", packSite) {
		kit.Must(w.t, packSite(context.Background()))
	}
	if !bytes.Equal(got.Bytes(), want.Bytes()) {
		w.t.Fatalf("the tar archives differ: %d bytes, and %d from the local directory", got.Len(), want.Len())
	}
}

// compareZip overwrites an archive in place, so an interruption would leave neither version.
func (w *twins) compareZip() {
	zipInto := func(to billy.Filesystem, from fs.FS) error {
		out, err := to.Create("site.zip")
		if err != nil {
			return err
		}
		return errors.Join(pack(zip.NewWriter(out), from), out.Close())
	}
	if w.try("zip", func(ctx context.Context) error { return zipInto(w.cluster.Billy(ctx, User{}), w.site(ctx)) }) {
		kit.Must(w.t, zipInto(osfs.New(w.dir), w.localSite()))
	}
	want := must(os.ReadFile(w.dir + "/site.zip"))
	if got := must(util.ReadFile(w.cluster.Billy(context.Background(), User{}), "site.zip")); !bytes.Equal(got, want) {
		w.t.Fatalf("the zip archives differ: %d bytes, and %d in the local directory", len(got), len(want))
	}
	w.try("unzip", func(ctx context.Context) error {
		in, err := w.cluster.Billy(ctx, User{}).Open("site.zip")
		if err != nil {
			return err
		}
		defer in.Close()
		r, err := zip.NewReader(in, int64(len(want)))
		if err != nil {
			return err
		}
		return second(fs.ReadFile(r, siteNames[2])) // it checks the CRC
	})
}

// compareAnswers allows an abandoned request a server error or a part of its answer, but no 404.
func (w *twins) compareAnswers() {
	for _, url := range []string{"/", "/d", "/d/", "/a.txt", "/d/b.txt", "/d/e/%C3%BC%20c.txt", "/missing"} {
		request := httptest.NewRequestWithContext(w.t.Context(), http.MethodGet, url, nil)
		if w.IntN(2) == 0 {
			request.Header.Set("Range", fmt.Sprintf("bytes=%d-", w.IntN(5000)))
		}
		want := httptest.NewRecorder()
		http.FileServerFS(w.localSite()).ServeHTTP(want, request)
		w.try(url, func(ctx context.Context) error {
			got := httptest.NewRecorder()
			http.FileServerFS(w.site(ctx)).ServeHTTP(got, request)
			begins := got.Code == want.Code && fmt.Sprint(got.Header()) == fmt.Sprint(want.Header()) &&
				strings.HasPrefix(want.Body.String(), got.Body.String())
			switch {
			case begins && got.Body.Len() == want.Body.Len():
				return nil
			case ctx.Err() != nil && (begins || got.Code == http.StatusInternalServerError):
				return ctx.Err()
			}
			return fmt.Errorf("got %d %v %.80q, want %d %v %.80q", got.Code, got.Header(), got.Body, want.Code, want.Header(), want.Body)
		})
	}
}

func TestArchivesAndAWebServerAgreeWithALocalDirectory(t *testing.T) {
	for _, buffer := range []bool{false, true} {
		t.Run(fmt.Sprint("BufferWrites=", buffer), func(t *testing.T) {
			simulate(t, nil, func(t *testing.T, w *world.World) {
				o := options(w, "one")
				o.BufferWrites = buffer
				both := &twins{Rand: rand.New(rand.NewPCG(tier.Seed(t, 1), 0)), t: t, cluster: open(w, o), dir: t.TempDir()}
				both.usual = map[string]time.Duration{}
				for range tier.Daily(3, 40) {
					both.unpack()
					both.compareTar()
					both.compareZip()
					both.compareAnswers()
				}
				if both.ended < 5 {
					t.Errorf("only %d contexts ended during their work", both.ended)
				}
			})
		})
	}
}

// Without read-ahead, each step is a round trip.
func TestSmallReadsInSequenceAreNearlyAsFastAsACopy(t *testing.T) {
	tier.Slow(t)
	simulate(t, nil, func(t *testing.T, w *world.World) {
		data := make([]byte, 3<<19)
		must(rand.NewChaCha8([32]byte{}).Read(data))
		writer := open(w, options(w, "one")).Billy(w.Context(), User{})
		readers := map[string]func(billy.File) io.Reader{
			"Read":                func(f billy.File) io.Reader { return f },
			".snapshot/then/Read": func(f billy.File) io.Reader { return f },
			"ReadAt":              func(f billy.File) io.Reader { return io.NewSectionReader(f, 0, int64(len(data))) },
		}
		kit.Must(t, util.WriteFile(writer, "Read", data, 0o666), util.WriteFile(writer, "ReadAt", data, 0o666))
		snapshot(w, "then")
		const roundTrip, step = 20 * time.Millisecond, 7000
		setLines(w, w.Desk, func(l *simnet.Line) { l.Delay = roundTrip / 2 })
		files := open(w, options(w, "two")).Billy(w.Context(), User{})
		time.Sleep(5 * time.Second) // simulated; the cache keeps nothing that has just changed
		for name, reader := range readers {
			var got bytes.Buffer
			from := struct{ io.Reader }{reader(must(files.Open(name)))}
			took := timeOf(func() { must(io.CopyBuffer(struct{ io.Writer }{&got}, from, make([]byte, step))) })
			if trips := int(took / roundTrip); !bytes.Equal(got.Bytes(), data) || trips > len(data)/step/5 {
				t.Errorf("%s gives %d bytes in %d round trips", name, got.Len(), trips)
			}
		}
	})
}

// The first lookup in a directory learns only a few hundred entries.
func TestManyLookupsInALargeDirectoryTakeFewRoundTrips(t *testing.T) {
	tier.Slow(t)
	simulate(t, nil, func(t *testing.T, w *world.World) {
		const names, roundTrip = 600, 20 * time.Millisecond
		writer := open(w, options(w, "one")).Billy(w.Context(), User{})
		for i := range names {
			w.Must(writer.MkdirAll(fmt.Sprint("large/", i), 0o777))
		}
		setLines(w, w.Desk, func(l *simnet.Line) { l.Delay = roundTrip / 2 })
		files := open(w, options(w, "two")).Billy(w.Context(), User{})
		time.Sleep(5 * time.Second) // simulated; the cache keeps nothing that has just changed
		took := timeOf(func() {
			for i := range 2 * names {
				if _, err := files.Stat(fmt.Sprint("large/", i)); (err == nil) != (i < names) {
					t.Fatalf("name %d: %v", i, err)
				}
			}
		})
		if trips := took / roundTrip; trips > names/6 {
			t.Errorf("%d lookups took %d round trips", 2*names, trips)
		}
	})
}

func TestAWriteSurvivesADeadlineDuringAViewChange(t *testing.T) {
	tier.Slow(t)
	simulate(t, nil, func(t *testing.T, w *world.World) {
		c := open(w, options(w, "one"))
		w.Must(util.WriteFile(c.Billy(w.Context(), User{}), "branch", []byte("old"), 0o666))
		ctx := kit.Within(t, 100*time.Millisecond)
		branch := must(c.Billy(ctx, User{}).Create("branch"))
		for _, r := range w.Replicas[1:] {
			w.Net.Set(w.Replicas[0].Machine, r.Machine, func(l *simnet.Line) { l.Cut = true })
		}
		kit.Must(t, second(io.WriteString(branch, "new")), branch.Close())
		if got := string(must(fs.ReadFile(c.FS(w.Context(), User{}), "branch"))); got != "new" || ctx.Err() == nil {
			t.Errorf("the branch has %q, and its context says: %v", got, ctx.Err())
		}
	})
}
