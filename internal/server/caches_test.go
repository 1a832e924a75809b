package server_test

import (
	"slices"
	"testing"

	"bfsd/internal/test/scrape"
	"bfsd/internal/test/world"
	"bfsd/nfs/nfs3"
	"bfsd/replica/observe"
)

func TestReplicasReportEachGatewaysCache(t *testing.T) {
	world.Run(t, world.Options{Empty: true, Even: true}, func(t *testing.T, w *world.World) {
		awaitSettings(w)
		reader, root := w.Gateways[0].Mount()
		writer, _ := w.Gateways[1].Mount()
		reported := func(gateway int) observe.CacheUse {
			caches := must(w.Replicas[0].Node().Watch(w.Context()))(t).Caches
			i := slices.IndexFunc(caches, func(c observe.CacheUse) bool { return c.Client == w.Gateways[gateway].Identity.Principal.ID })
			if i < 0 {
				return observe.CacheUse{}
			}
			return caches[i]
		}
		w.Until("a cache that answers most reads", func() bool {
			for range 10 {
				must(reader.GetAttr(w.Context(), root))(t)
			}
			return reported(0).Hits > reported(0).Misses
		})
		must(reader.GetAttr(w.Context(), root))(t)
		readers, writers := reported(0).Recalls, reported(1).Recalls
		must(writer.Mkdir(w.Context(), root, "new", nfs3.Sattr{}))(t)
		w.Until("one recall of the reader", func() bool { return reported(0).Recalls == readers+1 })
		if got := reported(1).Recalls; got != writers {
			t.Errorf("its own change took the writer from %d to %d recalls", writers, got)
		}

		before := cacheMetrics(t, w.Gateways[0])
		must(reader.GetAttr(w.Context(), root))(t)
		after := cacheMetrics(t, w.Gateways[0])
		if after["hits_total"] != before["hits_total"] || after["misses_total"] != before["misses_total"]+1 {
			t.Errorf("a read of the recalled directory took the metrics from %v to %v", before, after)
		}
		if after["hits_total"] < float64(reported(0).Hits) || before["bytes"] == 0 || before["bytes"] >= before["limit_bytes"] {
			t.Errorf("the reader exports %v, and has claimed %+v", before, reported(0))
		}
	})
}

// cacheMetrics returns some metrics that begin with bfsd_cache_, by the rest of their names.
func cacheMetrics(t *testing.T, g *world.Gateway) map[string]float64 {
	t.Helper()
	values := map[string]float64{}
	m := scrape.Gather(t, g.Metrics())
	for _, name := range []string{"hits_total", "misses_total", "bytes", "limit_bytes"} {
		values[name] = m.Value("bfsd_cache_" + name)
	}
	return values
}
