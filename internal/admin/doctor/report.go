package doctor

import (
	"context"
	"net/http/httptrace"
	"reflect"
	"sync"
	"sync/atomic"
	"time"

	"bfsd/internal/base/resolve"
	"bfsd/internal/base/terminal"
	"bfsd/internal/cluster/verdict"
	"bfsd/internal/server/statuspage"
	"bfsd/replica/config"
	"bfsd/replica/observe"
	"bfsd/replica/transport"
)

// Report is what status --json prints.
type Report struct {
	View     uint64    `json:"view"`    // reached by at least f+1 replicas
	Primary  uint32    `json:"primary"` // of that view
	Replicas []Replica `json:"replicas"`

	Epoch  uint64  `json:"epoch"`            // that cluster.toml and the chain prove
	Change *Change `json:"change,omitempty"` // in progress

	Verdict verdict.Verdict `json:"verdict"`
	Health  verdict.Health  `json:"health"`
}

// Replica is one replica's answer.
type Replica struct {
	observe.Status
	Up    bool   `json:"up"` // it answers, has started, and is a replica of the report's epoch
	Error string `json:"error,omitempty"`

	Outside observe.Outside `json:"outside,omitempty"` // why it is not Up although it answers

	PeerError string `json:"peer_error,omitempty"` // of connecting to its peer address; only Survey tries

	LookupError string `json:"lookup_error,omitempty"` // the look-up of its name failed or was slow

	failure failure // the kind of Error
	peerErr error
	clock   clockReading
}

// Ask asks all replicas for their status, concurrently.
func Ask(ctx context.Context, cluster *config.Cluster, timeout time.Duration) Report {
	return AskOver(ctx, nil, cluster, timeout)
}

// AskOver is Ask over a given network; nil is the machine's.
func AskOver(ctx context.Context, dial transport.Dial, cluster *config.Cluster, timeout time.Duration) Report {
	return askAll(ctx, dial, cluster, timeout, time.Now)
}

func survey(ctx context.Context, cluster *config.Cluster, timeout time.Duration, now func() time.Time) Report {
	dialed := make(chan []error, 1)
	go func() { dialed <- dialPeers(ctx, cluster, timeout) }()
	report := askAll(ctx, nil, cluster, timeout, now)
	for i, err := range <-dialed {
		if err != nil {
			report.Replicas[i].peerErr, report.Replicas[i].PeerError = err, terminal.Printable(terminal.ErrorText(err))
		}
	}
	if report.Change != nil {
		report.Change.askNewcomers(ctx, timeout)
	}
	return report
}

func askAll(ctx context.Context, dial transport.Dial, cluster *config.Cluster, timeout time.Duration, now func() time.Time) Report {
	report := Report{Replicas: make([]Replica, cluster.N()), Epoch: cluster.Epoch.Number}
	var wg sync.WaitGroup
	for i, r := range cluster.Replicas {
		wg.Go(func() {
			said := ask(ctx, dial, statuspage.Token(cluster), r.Status, timeout, now)
			if err := verdict.CheckIdentity(&said.Status, cluster, i); err != nil {
				said = Replica{Error: terminal.ErrorText(err), failure: foreign}
			}
			said.ID = uint32(i) // not the id that the replica claims
			if why := said.OutsideOf(report.Epoch); why != "" && said.Error == "" {
				// Its words about others concern another group.
				said.Up, said.Outside, said.Gateways, said.Followers, said.Suspicions = false, why, nil, nil, nil
				said.LostGateways, said.AddedGateways = nil, nil
			}
			if err := resolve.Trouble(r.Status); err != nil {
				said.LookupError = terminal.Printable(terminal.ErrorText(err))
			}
			report.Replicas[i] = said
		})
	}
	wg.Wait()
	report.Change = report.agreedChange()
	report.Verdict = Judge(report.Epoch, report.Replicas)
	report.View = report.Verdict.View
	report.Primary = uint32(report.View % uint64(cluster.N()))
	report.Health = report.Verdict.Health(report.circumstances(cluster))
	return report
}

// ask queries a replica's status address. The timeout starts after the look-up of its name. Text in
// the answer, which may be a faulty replica's, is made safe for a terminal.
func ask(ctx context.Context, dial transport.Dial, token, addr string, timeout time.Duration, now func() time.Time) Replica {
	if dial == nil {
		resolve.Await(ctx, addr)
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var accepted atomic.Bool // each request has a new connection
	trace := &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { accepted.Store(true) }}
	asked, began := now(), time.Now()
	status, err := statuspage.NamedStatus(httptrace.WithClientTrace(ctx, trace), dial, token, addr)
	if err != nil {
		return Replica{Error: terminal.Printable(terminal.NetworkReason(err)), failure: classify(err, accepted.Load())}
	}
	clock := readClock(status.ClockMs, asked, time.Since(began))
	terminal.MakePrintable(reflect.ValueOf(&status))
	return Replica{Status: status, Up: !status.Rejoin.How.Starting(), clock: clock}
}
