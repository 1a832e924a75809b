package world

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"

	"bfsd/internal/server/statuspage"
	"bfsd/replica/observe"
)

// Get asks the member's status page from the desk, with the token. Without an answer, it
// returns 0 and the error.
func (m *Member) Get(path string) (code int, text string) {
	web := &http.Transport{
		DisableKeepAlives: true,
		DialContext:       func(ctx context.Context, _, addr string) (net.Conn, error) { return m.w.Dial(ctx, addr) },
	}
	request, err := http.NewRequestWithContext(m.w.Context(), http.MethodGet, "http://"+m.StatusPage+path, nil)
	m.w.Must(err)
	request.Header.Set("Authorization", "Bearer "+statuspage.Token(m.w.Cluster))
	answer, err := web.RoundTrip(request)
	if err != nil {
		return 0, err.Error()
	}
	defer answer.Body.Close()
	body, err := io.ReadAll(answer.Body)
	if err != nil {
		return 0, err.Error()
	}
	return answer.StatusCode, string(body)
}

// Published is Status as the status page has it. Newcomers and retired replicas answer there, too.
func (r *Replica) Published() (status observe.Status) {
	if code, text := r.Get("/status"); code == http.StatusOK {
		r.w.Must(json.Unmarshal([]byte(text), &status))
	}
	return status
}

// AwaitLog waits until the member has logged a text.
func (m *Member) AwaitLog(text string) {
	m.w.T.Helper()
	m.w.Until(fmt.Sprintf("%s to log %q", m.Name, text), func() bool { return strings.Contains(m.Log(), text) })
}
