package statuspage

import (
	"net/http"
	"strings"
	"testing"
	"testing/fstest"
)

func TestTheManualIsServedWithItsAnchorsAndCommands(t *testing.T) {
	const page = "## A replica's disk is full\n\nSee [`<b>`](b.md#x), **not** [this](../README.md).\n\n" +
		"```sh\n# no heading\n| a < b\n```\n\n| one | two |\n|---|---|\n| 1 | *2* |\n"
	mux := http.NewServeMux()
	mux.Handle("GET /docs/{page}", manualHandler(fstest.MapFS{"a.md": {Data: []byte(page)}}))
	got := ask(mux, http.MethodGet, "localhost", "/docs/a.md").Body.String()
	for _, want := range []string{
		`<h2 id="a-replicas-disk-is-full">`,
		`<p>See <a href="b.md#x"><code>&lt;b&gt;</code></a>, <strong>not</strong> this.</p>`,
		"<pre># no heading\n| a &lt; b\n</pre>",
		"<table><tr><td>one<td>two</tr>\n<tr><td>1<td><em>2</em></tr>\n</table>",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("the page lacks %q:\n%s", want, got)
		}
	}
	if w := ask(mux, http.MethodGet, "localhost", "/docs/b.md"); w.Code != http.StatusNotFound {
		t.Errorf("a page that does not exist: %d", w.Code)
	}
}
