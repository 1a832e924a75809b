package statuspage

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"strings"

	"bfsd/internal/base/resolve"
)

// policy is the page's Content-Security-Policy: it allows only scripts, styles and data from the page's own address.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

// Guard sets headers that let a browser only display an answer. It also refuses requests with an unknown host name: an
// attacker could make a name resolve to this address, to read the answers through a visitor's browser (DNS rebinding).
// Every handler at a status address needs it, not only the page.
func Guard(cfg Config, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h.Set("Content-Security-Policy", policy)
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("X-Frame-Options", "DENY")
		h.Set("Referrer-Policy", "no-referrer")
		h.Set("Cross-Origin-Resource-Policy", "same-origin")
		h.Set("Cross-Origin-Opener-Policy", "same-origin")
		h.Set("Cache-Control", "no-store")
		if !newHostNames(cfg).allow(r.Context(), r.Host) && !scrape(r) {
			http.Error(w, "unknown host name: use the IP address, localhost or a name in cluster.toml", http.StatusMisdirectedRequest)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// hostNames are the host names by which this address may be requested.
type hostNames struct {
	known    map[string]bool // those in cluster.toml, that of the page's own address, and the machine's
	own      string          // the machine's
	fullName func(ctx context.Context, own string) (string, error)
}

func newHostNames(cfg Config) hostNames {
	n := hostNames{known: map[string]bool{"localhost": true}, fullName: resolve.FullName}
	if own, err := os.Hostname(); err == nil && own != "" {
		n.own = strings.ToLower(own)
		n.known[n.own] = true
	}
	var addrs []string
	if cfg.Address != nil {
		addrs = append(addrs, cfg.Address())
	}
	for _, r := range slices.Concat(cfg.Cluster.Replicas, cfg.cluster().Replicas) {
		addrs = append(addrs, r.Peer, r.NFS, r.Status)
	}
	for _, addr := range addrs {
		if host, _, err := net.SplitHostPort(addr); err == nil && host != "" {
			n.known[strings.ToLower(host)] = true
		}
	}
	return n
}

// allow accepts IP addresses, whose resolution nobody can forge, and known names. Browsers always send a host, so
// a request without one, such as a load balancer's check in HTTP/1.0, does not come from a web page.
func (n hostNames) allow(ctx context.Context, host string) bool {
	if host == "" {
		return true
	}
	if h, _, err := net.SplitHostPort(host); err == nil {
		host = h
	}
	host = strings.ToLower(strings.Trim(host, "[]"))
	if _, err := netip.ParseAddr(host); err == nil {
		return true
	}
	return n.known[host] || n.isFullName(ctx, host)
}

// isFullName reports whether a host is this machine's name with its domain, which /etc/hosts or DNS tells. An attacker could
// have the same name in another domain.
func (n hostNames) isFullName(ctx context.Context, host string) bool {
	if n.own == "" || !strings.HasPrefix(host, n.own+".") {
		return false
	}
	full, err := n.fullName(ctx, n.own)
	return err == nil && strings.EqualFold(strings.TrimSuffix(full, "."), strings.TrimSuffix(host, "."))
}

// scrape reports whether Prometheus requests metrics, which it may do by a name that is not in cluster.toml. No web
// page can imitate it: browsers send "gzip, deflate" at least, or "identity" if the page requests a Range, and scripts
// cannot change that header (Fetch standard, "forbidden request-header").
func scrape(r *http.Request) bool {
	if r.URL.Path != "/metrics" || r.Header.Get("X-Prometheus-Scrape-Timeout-Seconds") == "" {
		return false
	}
	encoding := r.Header.Get("Accept-Encoding")
	return encoding == "gzip" || encoding == "identity" && r.Header.Get("Range") == ""
}
