package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"bfsd/internal/test/kit"
)

func TestTheManualGetsOnlySoundFigures(t *testing.T) {
	const before = "text\n<!-- figures: table -->\nold\n<!-- end -->\nmore\n<!-- peers: table -->\nstays\n<!-- end -->\n"
	for name, c := range map[string]struct {
		summaries   []string
		table, want string // nothing is wanted if the page must stay as it is
	}{
		"figures":          {[]string{andrewText}, `{{with .Target "run0" "bfs"}}{{spread 1 .Phases.MakeDir}} {{times .Phases.Copy .Phases.MakeDir}}{{end}}`, "2.0 (1.0–3.0) ×2.00"},
		"a skipped server": {[]string{andrewText}, `{{.Target "run0" "knfsd"}}`, ""},
		"a failed run":     {[]string{andrewText}, `{{.Fault "run0" "bfs" "crashed-primary"}}`, ""},
		"a missing phase":  {[]string{andrewText}, `{{(.Target "run0" "bfs").Phases.Make}}`, ""},
		"two machines":     {[]string{andrewText, sequentialText}, `{{.Machine}}`, ""},
	} {
		t.Run(name, func(t *testing.T) {
			var all results
			for _, dir := range directories(t, c.summaries...) {
				m, err := read(dir)
				if err != nil {
					t.Fatal(err)
				}
				all = append(all, m)
			}
			page := filepath.Join(t.TempDir(), "page.md")
			if err := os.WriteFile(page, []byte(before), 0o644); err != nil {
				t.Fatal(err)
			}
			want := before
			if c.want != "" {
				want = strings.Replace(before, "old", c.want, 1)
			}
			err := fillManual(all, tables{"figures", `{{define "table"}}` + c.table + `{{end}}`}, []string{page})
			if got, _ := os.ReadFile(page); string(got) != want || (err == nil) != (c.want != "") {
				t.Errorf("the page has %q (%v), want %q", got, err, want)
			}
		})
	}
}

func TestEveryMarkedPartHasATemplate(t *testing.T) {
	for ts, pages := range map[tables][]string{
		ofFigures: {"README.md", "docs/performance.md"},
		ofPeers:   {"README.md", "docs/comparison.md"},
	} {
		used := map[string]bool{}
		for _, page := range pages {
			for _, part := range ts.marked().FindAllStringSubmatch(kit.Read(t, "../../"+page), -1) {
				used[part[1]] = true
				if !strings.Contains(ts.templates, `{{define "`+part[1]+`"}}`) {
					t.Errorf("the templates of %s lack %s of %s", ts.mark, part[1], page)
				}
			}
		}
		if defined := strings.Count(ts.templates, "{{define "); len(used) != defined {
			t.Errorf("the pages use %d of the %d templates of %s", len(used), defined, ts.mark)
		}
	}
}
