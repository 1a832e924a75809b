package main

import (
	"io"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"bfsd/internal/test/prereq"
	"bfsd/internal/test/tier"
)

func TestATestThatNoTierRunsIsNamed(t *testing.T) {
	tree := fstest.MapFS{
		"a/a_test.go": source(`func TestMain(){}; func TestLong(){}; func TestHours(){}; func TestRoot(){}; func TestVariable(){}`),
		"a/b_test.go": {Data: []byte("//go:build rare\npackage a\nfunc FuzzTagged(){}")},
		"b/b_test.go": source(`func TestLong(){}`),
	}
	c := census{}
	c.add(event{Action: "pass", Package: "bfsd/a", Test: "TestLong"})
	for name, why := range map[string]string{
		"TestLong": "later", "TestLong/part": "slow", "TestHours": tier.TakesHours, "TestRoot": prereq.Lacks + "root", "TestVariable": "set X",
	} {
		c.add(event{Action: "output", Package: "bfsd/a", Test: name, Output: why})
		c.add(event{Action: "skip", Package: "bfsd/a", Test: name})
	}
	err := c.check(tree, io.Discard)
	want := []string{"a.FuzzTagged", "a.TestLong/part", "a.TestVariable", "b.TestLong"}
	if err == nil || !slices.Equal(strings.Split(err.Error(), "\n  ")[1:], want) {
		t.Fatalf("got %v, want %q", err, want)
	}
	for _, name := range want {
		c.note(name, ran)
	}
	if err := c.check(tree, io.Discard); err != nil {
		t.Error(err)
	}
}
