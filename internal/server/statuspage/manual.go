package statuspage

import (
	"cmp"
	"fmt"
	"html"
	"io/fs"
	"net/http"

	"github.com/yuin/goldmark"
	"github.com/yuin/goldmark/extension"
	"github.com/yuin/goldmark/parser"
)

const manualPattern = "GET /docs/{page...}"

const manualHead = `<!DOCTYPE html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>bfsd: %s</title>
<link rel="icon" href="../icon.svg">
<link rel="stylesheet" href="../page.css">
<body class="manual">
`

// manualHandler serves the pages of the manual, so that the references in findings can be links.
// Without a page, it serves the index.
func manualHandler(pages fs.FS) http.Handler {
	converter := goldmark.New(goldmark.WithExtensions(extension.Table), goldmark.WithParserOptions(parser.WithAutoHeadingID()))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		name := cmp.Or(r.PathValue("page"), "README.md")
		markdown, err := fs.ReadFile(pages, name)
		if err != nil {
			http.Error(w, "The program contains only the manual's text. Its source tree and packages have the other files.", http.StatusNotFound)
			return
		}
		w.Header().Set("Content-Type", "text/html; charset=utf-8")
		// An error means that the client has gone.
		_, _ = fmt.Fprintf(w, manualHead, html.EscapeString(name))
		_ = converter.Convert(markdown, w)
	})
}
