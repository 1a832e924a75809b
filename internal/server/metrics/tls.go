package metrics

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"bfsd/nfs/rpc"
)

// TLS has the metrics of a front end's certificates and those of its clients. expiries is
// certs.Offer.Expiries.
func TLS(expiries func() (own, authority time.Time, offered bool), holders func() []rpc.Holder) prometheus.Collector {
	expiry := prometheus.NewDesc("bfsd_nfs_certificate_expiry_seconds",
		"When a TLS certificate ends, in Unix time; 0 if the front end's files are missing or unusable.", []string{"kind", "name"}, nil)
	return collector{func(out chan<- prometheus.Metric) {
		own, authority, offered := expiries()
		if !offered {
			return
		}
		ends := map[[2]string]time.Time{{"front_end", ""}: own}
		if !authority.IsZero() {
			ends[[2]string{"authority", ""}] = authority
		}
		for _, h := range holders() {
			labels := [2]string{"machine", h.Name}
			if h.Expires.After(ends[labels]) { // an older connection may have an older certificate
				ends[labels] = h.Expires
			}
		}
		for labels, end := range ends {
			out <- prometheus.MustNewConstMetric(expiry, prometheus.GaugeValue, float64(max(0, end.Unix())), labels[:]...)
		}
	}}
}
