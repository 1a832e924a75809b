package config

import (
	"strings"
	"testing"
	"time"
)

func TestTheTimesOfAWriteOnceExport(t *testing.T) {
	c, _ := generate(t, 4, "desk")
	const entry = "[[export]]\npath = '/a'\n"
	const once = entry + "seal_after = '1h'\nkeep = '2557d'\n"
	p, err := c.ParseExportPolicy([]byte(once + entry + "seal_after = '60 Minutes'\r\nkeep = ' 2557 days'"))
	if err != nil {
		t.Fatal(err)
	}
	if after, keep, _ := p.Exports[1].Times(); after != time.Hour || keep != 2557*24*time.Hour {
		t.Errorf("sealed after %v, kept for %v", after, keep)
	}
	for policy, want := range map[string]string{
		entry + "keep = '1d'":                        "needs both fields",
		entry + "seal_after = ''\nkeep = ''":         "line 3: seal_after is empty",
		entry + "seal_after = 30\nkeep = '1d'":       "seal_after",
		entry + "seal_after = '0'\nkeep = '1d'":      "a second at least",
		entry + "seal_after = '1h'\nkeep = '7y'":     "seven years are 2557d",
		entry + "seal_after = '1d'\nkeep = '1h'":     "longer than seal_after",
		entry + "seal_after = '1h'\nkeep = '36526d'": "a hundred years",
		once + entry: "entries 1 and 2",
		once + entry + "seal_after = '1h'\nkeep='99d'": "entries 1 and 2",
	} {
		if _, err := c.ParseExportPolicy([]byte(policy)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", policy, err, want)
		}
	}

	c.Exports = p.Exports
	if err := c.Validate(); err == nil || !strings.Contains(err.Error(), "export-policy set") {
		t.Errorf("a cluster.toml with the fields: %v", err)
	}
}
