package statuspage

import (
	"cmp"
	"io/fs"
	"net/http"
	"os"
	"regexp"
	"strings"
	"testing"
)

// The manual's anchors follow GitHub's rules, which are not quite those of the converter.
func TestTheLinksWithinTheServedManualLeadSomewhere(t *testing.T) {
	pages := os.DirFS("../../../docs")
	mux := http.NewServeMux()
	mux.Handle(manualPattern, manualHandler(pages))
	names, _ := fs.Glob(pages, "*.md") // the pattern is valid
	served := make(map[string]string)
	for _, name := range names {
		served[name] = ask(mux, http.MethodGet, "localhost", "/docs/"+name).Body.String()
	}
	link := regexp.MustCompile(`(?:<a href|<img src)="([^"#:]*)(?:#([^"]+))?"`)
	links := 0
	for name, page := range served {
		for _, found := range link.FindAllStringSubmatch(page, -1) {
			links++
			target, anchor := cmp.Or(found[1], name), found[2]
			if served[target] == "" {
				t.Errorf("%s links to %s, which is not served", name, target)
			} else if anchor != "" && !strings.Contains(served[target], ` id="`+anchor+`"`) {
				t.Errorf("%s links to %s#%s, which has no such heading", name, target, anchor)
			}
		}
	}
	if !strings.Contains(served["paper.md"], "relay is the <code>Gateway</code>,") {
		t.Error("a link into the source tree has lost its text")
	}
	if links == 0 {
		t.Error("the served manual has no links")
	}
	if w := ask(mux, http.MethodGet, "localhost", "/docs/"); w.Body.String() != served["README.md"] {
		t.Errorf("/docs/ is not the manual's index: %d", w.Code)
	}
	if w := ask(mux, http.MethodGet, "localhost", "/docs/missing.md"); w.Code != http.StatusNotFound {
		t.Errorf("a page that does not exist: %d", w.Code)
	}
}
