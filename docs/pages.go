// Package docs carries the manual, so that the status page can link to it without the Internet. Go
// embeds only files below a package's directory, so this package lies beside them.
package docs

import "embed"

// Pages has the pages of the manual, in Markdown.
//
//go:embed *.md
var Pages embed.FS
