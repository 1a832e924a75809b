package statuspage

import (
	"encoding/json"
	"math"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"bfsd/internal/test/kit"
	"bfsd/replica/observe"
)

func TestCachesAreShownAsFPlusOneReplicasReportThem(t *testing.T) {
	type said = []observe.CacheUse
	const most = math.MaxUint64
	usual := said{{Client: 100, Hits: 3, Misses: 1, Recalls: 7}, {Client: 101, Misses: 9, Recalls: 1}}
	high := said{{Client: 100, Hits: most, Recalls: most}}
	low := said{{Client: 100, Misses: most}}
	huge := said{{Client: 100, Hits: most, Misses: most}}
	wraps := said{{Client: 100, Hits: most, Misses: 1}}
	silent := said{{Client: 100, Recalls: 2}}
	for name, tc := range map[string]struct {
		said    [4]said
		cached  *float64
		recalls *uint64
	}{
		"all agree":             {[4]said{usual, usual, usual, usual}, new(0.75), new(uint64(7))},
		"a liar raises":         {[4]said{usual, high, usual, nil}, new(0.75), new(uint64(7))},
		"a liar lowers":         {[4]said{usual, low, usual, nil}, new(0.75), new(uint64(7))},
		"a liar repeats itself": {[4]said{slices.Repeat(high, 5), usual, usual, usual}, new(0.75), new(uint64(7))},
		"a liar invents":        {[4]said{slices.Repeat(high, 5)}, nil, nil},
		"huge claims":           {[4]said{huge, huge, huge, huge}, new(0.5), new(uint64(0))},
		"a sum that wraps":      {[4]said{wraps, wraps, wraps, wraps}, new(1.0), new(uint64(0))},
		"an earlier gateway":    {[4]said{silent, silent, silent, silent}, nil, new(uint64(2))},
		"earlier replicas":      {[4]said{}, nil, nil},
	} {
		answers := make([]answer, len(tc.said))
		for i, caches := range tc.said {
			answers[i].report.Caches = caches
		}
		got := []Gateway{{ID: 100}}
		addCaches(got, 1, answers)
		if diff := cmp.Diff([]Gateway{{ID: 100, Cached: tc.cached, Recalls: tc.recalls}}, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

func TestTheCachesOfAllGatewaysTakeLittleOfAReport(t *testing.T) {
	largest := observe.CacheUse{Client: math.MaxUint32, Hits: math.MaxUint64, Misses: math.MaxUint64, Recalls: math.MaxUint64}
	text, err := json.Marshal(observe.Report{Caches: slices.Repeat([]observe.CacheUse{largest}, 1024)})
	kit.Must(t, err)
	if len(text) > reportBytesMax/16 {
		t.Errorf("they take %d of %d bytes", len(text), reportBytesMax)
	}
}
