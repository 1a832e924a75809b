package main

import (
	"io"
	"strings"
	"testing"

	"bfsd/internal/test/kit"
)

func TestTheReportEndsWithWhatWasLeftOut(t *testing.T) {
	const events = `{"Action":"output","Package":"bfsd/a","Test":"TestA","Output":"    a_test.go:3: this machine lacks root: no namespace\n"}
{"Action":"output","Package":"bfsd/a","Test":"TestB","Output":"    a_test.go:9: this machine lacks jq\n"}
{"Action":"skip","Package":"bfsd/a","Test":"TestA"}
{"Action":"skip","Package":"bfsd/a","Test":"TestB"}
{"Action":"output","Package":"bfsd/a","Test":"TestFails","Output":"    a_test.go:9: this machine lacks git: with BFSD_REQUIRE_ALL\n"}
{"Action":"fail","Package":"bfsd/a","Test":"TestFails"}
{"Action":"skip","Package":"bfsd/a","Test":"TestLong"}`
	r := newResults(io.Discard)
	kit.Must(t, r.read(strings.NewReader(events)))
	var out strings.Builder
	printLacking(&out, r.lacking.skipped)
	const want = "Tests left out: 1 for lack of jq; 1 for lack of root. "
	if !strings.HasPrefix(out.String(), want) {
		t.Errorf("the line should begin with %q:\n%s", want, &out)
	}
}
