package statuspage

import (
	"cmp"
	"context"
	"embed"
	"io/fs"
	"log/slog"
	"net/http"
	"path"
	"strings"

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

	Diagnose Diagnose // nil: the page has no verdict, findings or gateways
	Manual   fs.FS    // the pages of docs, to which findings refer; may be nil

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

// contentTypes has the type for each extension in static. Package mime would ask the host's tables.
var contentTypes = map[string]string{
	".html": "text/html; charset=utf-8",
	".css":  "text/css; charset=utf-8",
	".js":   "text/javascript; charset=utf-8",
	".svg":  "image/svg+xml",
}

// Handler serves the status page at /, the diagram at /diagram, and their scripts, styles and data.
func Handler(cfg Config) http.Handler {
	cfg.Log = cmp.Or(cfg.Log, slog.Default())
	g := newGatherer(cfg)
	mux := http.NewServeMux()
	handleStatic(mux)
	picture := func(ctx context.Context) (Picture, error) { return g.picture(ctx), nil }
	mux.Handle("GET /api/cluster", serveJSON(cfg, picture, nameFilter.picture))
	diagrams := &diagramSource{cfg: cfg, client: g.client}
	mux.Handle("GET /api/diagram", serveJSON(cfg, diagrams.diagram, hasNoNames))
	return Guard(cfg, mux)
}

// hasNoNames is the filter for an answer that every host may see.
func hasNoNames[T any](_ nameFilter, answer T) T { return answer }

// handleStatic serves each file in static under its name, and a page without its extension.
func handleStatic(mux *http.ServeMux) {
	files, err := static.ReadDir("static")
	if err != nil {
		panic("statuspage: the embedded files are not there: " + err.Error())
	}
	for _, file := range files {
		content, err := static.ReadFile("static/" + file.Name())
		if err != nil {
			panic("statuspage: an embedded file is not there: " + err.Error())
		}
		pattern := strings.TrimSuffix(file.Name(), ".html")
		if pattern == "index" {
			pattern = "{$}"
		}
		mux.HandleFunc("GET /"+pattern, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", contentTypes[path.Ext(file.Name())])
			_, _ = w.Write(content) // an error means that the client has gone
		})
	}
}
