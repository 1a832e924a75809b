package statuspage

import (
	"context"
	"testing"

	"bfsd/replica/observe"
)

func TestThePageVouchesForNoOtherCluster(t *testing.T) {
	other := func(ctx context.Context, id int) (observe.Report, error) {
		report, err := healthy(ctx, id)
		report.Status.Cluster = "0123456789abcdef"
		return report, err
	}
	p := newGatherer(Config{Cluster: testCluster(4), Fetch: other}).picture(t.Context())
	if p.Up != 0 || p.Replicas[0].Status.Committed != 0 || p.Replicas[0].Role == "primary" {
		t.Errorf("%s, with %d replicas up: %+v", p.Headline, p.Up, p.Replicas[0])
	}
}
