package statuspage

import (
	"bytes"
	"cmp"
	"fmt"
	"html"
	"io/fs"
	"net/http"

	"github.com/yuin/goldmark"
	"github.com/yuin/goldmark/ast"
	"github.com/yuin/goldmark/extension"
	"github.com/yuin/goldmark/parser"
	"github.com/yuin/goldmark/text"
	"github.com/yuin/goldmark/util"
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
	converter := goldmark.New(
		goldmark.WithExtensions(extension.Table),
		goldmark.WithParserOptions(parser.WithAutoHeadingID(), parser.WithASTTransformers(util.Prioritized(textOnly{}, 0))),
	)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		name := cmp.Or(r.PathValue("page"), "README.md")
		markdown, err := fs.ReadFile(pages, name)
		if err != nil {
			http.NotFound(w, r)
			return
		}
		w.Header().Set("Content-Type", "text/html; charset=utf-8")
		// An error means that the client has gone.
		_, _ = fmt.Fprintf(w, manualHead, html.EscapeString(name))
		_ = converter.Convert(markdown, w)
	})
}

// textOnly replaces pictures, and links to files that the program does not contain, by their text.
type textOnly struct{}

// Transform implements parser.ASTTransformer.
func (textOnly) Transform(page *ast.Document, _ text.Reader, _ parser.Context) { unwrapMissing(page) }

func unwrapMissing(parent ast.Node) {
	for node := parent.FirstChild(); node != nil; {
		next := node.NextSibling()
		unwrapMissing(node)
		if isMissing(node) {
			for node.HasChildren() {
				parent.InsertBefore(parent, node, node.FirstChild())
			}
			parent.RemoveChild(parent, node)
		}
		node = next
	}
}

func isMissing(node ast.Node) bool {
	link, isLink := node.(*ast.Link)
	if !isLink {
		return node.Kind() == ast.KindImage
	}
	return bytes.HasPrefix(link.Destination, []byte("../")) || bytes.HasSuffix(link.Destination, []byte(".png"))
}
