package operator

import (
	"testing"

	"bfsd/fsstate/fsop"
	"bfsd/internal/test/kit"
	"bfsd/replica/config"
)

func TestAShorterKeepNeedsForce(t *testing.T) {
	c := newCouncil(t)
	now := &fsop.Policy{Exports: []fsop.Export{{Path: "/"}}}
	_, err := c.ann.sendPolicy("", &fsop.PolicyCommand{Exports: now.Exports, Seals: &[]fsop.Seal{{Path: "/", After: fsop.Second, Keep: 2557 * fsop.Day}}})
	kit.Must(t, err)
	change := func(force bool, entries ...config.Export) error {
		_, err := c.ann.changedSeals("policy.toml", now, entries, force)
		return err
	}
	entry := func(path, keep string) config.Export { return config.Export{Path: path, SealAfter: "1h", Keep: keep} }
	c.says(change(false, entry("/", "2557h")), "shorten keep for / from 2557d to 2557h")
	c.says(change(false, entry("/", "2557d"), entry("/a", "1d")), "shorten keep for /a from 2557d to 1d")
	kit.Must(t, change(true, entry("/", "2557h")))
	kit.Must(t, change(false, entry("/", "2557d")))
	kit.Must(t, change(false, entry("/", "3000d")))
}
