package fsstate

import (
	"testing"

	"bfsd/fsstate/fsop"
)

// Two equal calls make a directory. The second fails if it executes.
func TestOnlyACallOfALaterRunIsExecutedAgain(t *testing.T) {
	const seriesAt, runAt = 8, 13
	for name, tc := range map[string]struct {
		level       fsop.FeatureLevel
		series, run byte
		client      string
		want        fsop.Status
	}{
		"a later run":            {fsop.LevelRuns, 1, 6, "", fsop.EEXIST},
		"the same run":           {fsop.LevelRuns, 1, 5, "", fsop.OK},
		"an earlier run":         {fsop.LevelRuns, 1, 4, "", fsop.OK},
		"another front end":      {fsop.LevelRuns, 2, 6, "", fsop.OK},
		"a session":              {fsop.LevelRuns, 1, 6, fsop.LockLeased + "a", fsop.OK},
		"an older feature level": {fsop.LevelRuns - 1, 1, 6, "", fsop.OK},
	} {
		w := newWorld(t, Config{FeatureLevel: tc.level})
		first, again := w.connection(1, 1, 1), w.connection(2, 2, 1)
		first.Conn[seriesAt], first.Conn[runAt], first.Client.Name = 1, 5, tc.client
		again.Conn[seriesAt], again.Conn[runAt], again.Client.Name = tc.series, tc.run, tc.client
		mkdir := &fsop.Mkdir{Dir: w.root(), Name: "d"}
		first.call("m", 1, mkdir)
		if got := again.call("m", 1, mkdir).Code(); got != tc.want {
			t.Errorf("%s: %v, want %v", name, got, tc.want)
		}
	}
}
