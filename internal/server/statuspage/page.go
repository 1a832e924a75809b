package statuspage

import (
	"cmp"
	"context"
	"embed"
	"log/slog"
	"net/http"

	"bfsd/replica/config"
)

// Config describes the cluster and the process that serves the page.
type Config struct {
	Cluster *config.Cluster
	Name    string        // of the serving process, such as "gateway-100"
	Log     *slog.Logger  // nil: slog.Default()
	Calls   *Load         // of this process's front end; nil if it has none
	Fetch   Fetch         // nil: query the replicas' status addresses by HTTP
	Address func() string // host:port of the page, whose name requests may use like those in Cluster; may be nil

	Diagnose Diagnose // nil: the page has neither findings nor gateways

	Current func() *config.Cluster // returns Cluster in the newest epoch; nil: it never changes
}

func (c Config) cluster() *config.Cluster {
	if c.Current == nil {
		return c.Cluster
	}
	return c.Current()
}

//go:embed static
var static embed.FS

// Handler serves the page at /, its scripts and style, and its data.
func Handler(cfg Config) http.Handler {
	cfg.Log = cmp.Or(cfg.Log, slog.Default())
	g := newGatherer(cfg)
	mux := http.NewServeMux()
	for path, file := range map[string]struct{ name, kind string }{
		"/{$}": {"index.html", "text/html; charset=utf-8"}, "/page.css": {"page.css", "text/css; charset=utf-8"},
		"/page.js": {"page.js", "text/javascript; charset=utf-8"}, "/draw.js": {"draw.js", "text/javascript; charset=utf-8"}, "/icon.svg": {"icon.svg", "image/svg+xml"},
	} {
		content, err := static.ReadFile("static/" + file.name)
		if err != nil {
			panic("statuspage: an embedded file is not there: " + err.Error())
		}
		mux.HandleFunc("GET "+path, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", file.kind)
			_, _ = w.Write(content) // an error means that the client has gone
		})
	}
	picture := func(ctx context.Context) (Picture, error) { return g.picture(ctx), nil }
	mux.Handle("GET /api/cluster", serveJSON(cfg, picture, nameFilter.picture))
	return Guard(cfg, mux)
}
