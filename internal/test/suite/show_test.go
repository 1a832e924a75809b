package main

import (
	"strings"
	"testing"
)

func TestOnlyResultsAndFailuresAreShown(t *testing.T) {
	const events = `{"Action":"build-output","Output":"undefined: x\n"}
{"Action":"output","Package":"a","Test":"TestGood","Output":"chatter\n"}
{"Action":"output","Package":"a","Test":"TestBad","Output":"wrong\n"}
{"Action":"pass","Package":"a","Test":"TestGood"}
{"Action":"fail","Package":"a","Test":"TestBad"}
{"Action":"output","Package":"b","Output":"PASS\n"}
{"Action":"output","Package":"b","Output":"ok  \tb\n"}
{"Action":"pass","Package":"b"}
{"Action":"output","Package":"a","Test":"TestHung","Output":"panic: test timed out\n"}
{"Action":"output","Package":"a","Output":"FAIL\ta\n"}
{"Action":"fail","Package":"a"}`
	var out strings.Builder
	err := newResults(&out).read(strings.NewReader(events))
	want := "undefined: x\nwrong\nok  \tb\npanic: test timed out\nFAIL\ta\n"
	if err != nil || out.String() != want {
		t.Errorf("shown: %q, %v; want %q", out.String(), err, want)
	}
}
