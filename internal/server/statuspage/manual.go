package statuspage

import (
	"fmt"
	"html"
	"io"
	"io/fs"
	"net/http"
	"regexp"
	"strings"
)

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
func manualHandler(pages fs.FS) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		name := r.PathValue("page")
		markdown, err := fs.ReadFile(pages, name)
		if err != nil {
			http.NotFound(w, r)
			return
		}
		w.Header().Set("Content-Type", "text/html; charset=utf-8")
		// An error means that the client has gone.
		_, _ = io.WriteString(w, fmt.Sprintf(manualHead, html.EscapeString(name))+renderMarkdown(string(markdown)))
	})
}

var (
	headingPattern = regexp.MustCompile(`^(#{1,6}) (.*)`)
	inlinePattern  = regexp.MustCompile("`([^`]+)`" + `|\*\*(.+?)\*\*|\*(\w[^*]*)\*|!?\[([^\]]+)\]\(([^)]+)\)`)
	manualLink     = regexp.MustCompile(`^([a-z-]+\.md)?(#[\w-]+)?$`)
	notInAnchor    = regexp.MustCompile(`[^\w -]`)
)

// renderMarkdown returns HTML for as much of Markdown as the manual uses. There, a paragraph, an
// item of a list and a row of a table each take one line.
func renderMarkdown(markdown string) string {
	var out strings.Builder
	inCode, inTable := false, false
	for line := range strings.SplitSeq(markdown, "\n") {
		isRow := !inCode && strings.HasPrefix(line, "|")
		if isRow != inTable {
			out.WriteString(tag("table", isRow))
			inTable = isRow
		}
		heading := headingPattern.FindStringSubmatch(line)
		switch {
		case strings.HasPrefix(strings.TrimSpace(line), "```"):
			inCode = !inCode
			out.WriteString(tag("pre", inCode))
		case inCode:
			out.WriteString(html.EscapeString(line) + "\n")
		case strings.HasPrefix(line, "|-") || line == "":
		case isRow:
			cells := strings.ReplaceAll(renderInline(strings.Trim(line, "| ")), " | ", "<td>")
			out.WriteString("<tr><td>" + cells + "</tr>\n")
		case heading != nil:
			anchor := strings.ReplaceAll(notInAnchor.ReplaceAllString(strings.ToLower(heading[2]), ""), " ", "-")
			fmt.Fprintf(&out, "<h%d id=\"%s\">%s</h%[1]d>\n", len(heading[1]), anchor, renderInline(heading[2]))
		case !strings.HasPrefix(line, "<!--"):
			out.WriteString("<p>" + renderInline(line) + "</p>\n")
		}
	}
	return out.String()
}

func tag(name string, opens bool) string {
	if opens {
		return "<" + name + ">"
	}
	return "</" + name + ">\n"
}

// renderInline keeps only the text of a link that leads out of the manual.
func renderInline(text string) string {
	found := inlinePattern.FindStringSubmatch(text)
	if found == nil {
		return html.EscapeString(text)
	}
	before, after, _ := strings.Cut(text, found[0])
	code, bold, italic, label, target := found[1], found[2], found[3], found[4], found[5]
	var inner string
	switch {
	case code != "":
		inner = "<code>" + html.EscapeString(code) + "</code>"
	case bold != "":
		inner = "<strong>" + renderInline(bold) + "</strong>"
	case italic != "":
		inner = "<em>" + renderInline(italic) + "</em>"
	case manualLink.MatchString(target):
		inner = `<a href="` + target + `">` + renderInline(label) + "</a>"
	default:
		inner = renderInline(label)
	}
	return html.EscapeString(before) + inner + renderInline(after)
}
