package main

import (
	"errors"
	"io"
	"slices"
	"strings"
	"testing"

	"bfsd/fsstate/fsop"
	"bfsd/internal/client/snapshots"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/world"
	"bfsd/replica/config"
)

func TestAnAuditorComparesSnapshotsWithABackupKey(t *testing.T) {
	newest := func(c *config.Cluster) { c.FeatureLevel = uint32(fsop.LevelNewest) }
	world.Run(t, world.Options{Empty: true, Gateways: []string{"a"}, Cluster: newest}, func(t *testing.T, w *world.World) {
		c, root := w.Gateways[0].Mount()
		write := func(names ...string) {
			for _, name := range names {
				_, err := c.WriteFile(t.Context(), root, name, []byte(name), 0o644)
				w.Must(err)
			}
		}
		write("record")
		runIn(w, "snapshot create monday")
		write("new", "other")
		runIn(w, "snapshot create friday")
		backup := slices.IndexFunc(w.Cluster.Clients, func(c config.Client) bool { return c.Backup })
		o := openIn(t.Context(), w, w.Desk, &w.Cluster.Clients[backup])
		defer o.Close()
		diff := func(args string) (string, error) {
			var out kit.Buffer
			parsed, _ := parseCommand(strings.Fields("snapshot diff "+args), io.Discard, t.Output())
			err := parsed.Snapshot.Diff.operate(&process{ctx: t.Context(), stdout: &out}, o)
			return out.String(), err
		}
		for args, want := range map[string]string{
			"monday":              "added       /new\nadded       /other\n",
			"monday /record":      "",
			"monday friday /new/": "added       /new\n",
		} {
			if got, err := diff(args); got != want || err != nil {
				t.Errorf("%s prints %q: %v", args, got, err)
			}
		}
		if _, err := diff("monday /mnt/record"); !errors.Is(err, snapshots.ErrNoPath) {
			t.Errorf("a wrong path: %v", err)
		}
	})
}

func TestSnapshotDiffRefusesAWrongPathBeforeItConnects(t *testing.T) {
	for _, c := range []snapshotDiffCmd{{To: "home/ann"}, {To: "b", Path: "ann"}, {To: strings.Repeat("/a", fsop.PathMax)}} {
		if c.checkFlags() == nil {
			t.Errorf("%.40v is accepted", c)
		}
	}
}
