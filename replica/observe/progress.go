package observe

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"bfsd/internal/base/terminal"
	"bfsd/replica/pbft"
	"bfsd/replica/transfer"
	"bfsd/replica/wire"
)

// Rejoin reports how a replica is catching up with the others, and totals of earlier catching up: by its log, by
// DECIDED messages, or by state transfer (pbft/PROTOCOL.md).
type Rejoin struct {
	How      RejoinHow `json:"how"`      // "" when the replica is up to date
	Executed uint64    `json:"executed"` // the last batch executed and committed
	Target   uint64    `json:"target"`   // the highest batch that a correct replica is known to have reached

	// The current state transfer.
	FetchedBytes uint64 `json:"fetched_bytes"`
	FetchedNodes uint64 `json:"fetched_nodes"`
	KeptBytes    uint64 `json:"kept_bytes"`  // already here, not fetched
	StateBytes   uint64 `json:"state_bytes"` // of the whole state, as the others report; 0: not known yet

	Rate   float64 `json:"rate"`    // per second: bytes in a state transfer, otherwise batches
	LeftMs int64   `json:"left_ms"` // estimated time left under the present load; -1: unknown

	Pace Pace `json:"pace"`

	// Totals since the process started.
	LoadedBytes      uint64 `json:"loaded_bytes"`      // of the checkpoint in its store
	LoadMs           int64  `json:"load_ms"`           // duration of the start, or of the start so far
	Replayed         uint64 `json:"replayed"`          // batches replayed from its own log
	Adopted          uint64 `json:"adopted"`           // batches accepted because others vouched for them (DECIDED)
	Transfers        uint64 `json:"transfers"`         // completed state transfers
	TransferredBytes uint64 `json:"transferred_bytes"` // by all transfers
}

// RejoinHow is the current phase of starting or catching up.
type RejoinHow string

// The phases of a start, then the ways to catch up from the cheapest to the most expensive.
const (
	RejoinNone     RejoinHow = ""
	RejoinOpening  RejoinHow = "opening store"
	RejoinLoading  RejoinHow = "loading checkpoint"
	RejoinChecking RejoinHow = "checking checkpoint" // computing its root
	RejoinReplay   RejoinHow = "replaying log"
	RejoinMessages RejoinHow = "messages"       // the others retransmit protocol messages
	RejoinDecided  RejoinHow = "decided"        // f+1 others vouch for committed batches
	RejoinTransfer RejoinHow = "state transfer" // fetching the state
)

// Starting reports whether the replica is still starting and takes no part in the protocol.
func (h RejoinHow) Starting() bool {
	return h == RejoinOpening || h == RejoinLoading || h == RejoinChecking || h == RejoinReplay
}

// behind is the lag in batches.
func (r Rejoin) behind() uint64 { return r.Target - min(r.Target, r.Executed) }

func (r Rejoin) String() string {
	left := ""
	if r.LeftMs >= 0 {
		left = fmt.Sprintf(", about %v left", (time.Duration(r.LeftMs) * time.Millisecond).Round(100*time.Millisecond))
	}
	rate := terminal.Size(uint64(max(r.Rate, 0)))
	of := ""
	if r.StateBytes > 0 {
		of = " of " + terminal.Size(r.StateBytes)
	}
	by := "retransmitted messages"
	switch r.How {
	case RejoinNone:
		return "up to date"
	case RejoinTransfer:
		return fmt.Sprintf("fetches the state of batch %d: %s%s, at %s/s%s", r.Target, terminal.Size(r.FetchedBytes+r.KeptBytes), of, rate, left)
	case RejoinOpening:
		return "starts: it opens its store"
	case RejoinLoading:
		return fmt.Sprintf("starts: it loads its checkpoint, %s%s, at %s/s%s", terminal.Size(r.LoadedBytes), of, rate, left)
	case RejoinChecking:
		return fmt.Sprintf("starts: it has loaded %s and compares them with their certificate", terminal.Size(r.LoadedBytes))
	case RejoinReplay:
		return "starts: it replays its log"
	case RejoinDecided:
		by = "what the others decided"
	case RejoinMessages:
	}
	return fmt.Sprintf("catches up by %s: batch %d of %d, %.0f batches/s%s", by, r.Executed, r.Target, r.Rate, left)
}

// progress tracks how this replica catches up. The loop records; report is safe on any goroutine.
type progress struct {
	mu       sync.Mutex
	slack    wire.Seq // batches in flight do not count as lag
	samples  []sample // the newest last
	executed wire.Seq // may be newer than the last sample
	ahead    wire.Seq
	totals   Rejoin
	adopted  atomic.Uint64      // batches accepted because others vouched for them
	traffic  traffic            // only the loop writes it, without mu
	download *transfer.Progress // the current one, or nil
	fetches  wire.Seq           // checkpoint being fetched

	unfinished atomic.Int64 // bytes of frames whose rest is arriving, or never came
}

// sample is the replica's position at one time.
type sample struct {
	at              time.Time
	executed, ahead wire.Seq
	adopted         uint64
	bytes           uint64 // of the current state transfer
	download        *transfer.Progress
	traffic         traffic
	lags            bool
}

const (
	sampleEvery = 250 * time.Millisecond
	samplesKept = 240 // a minute
	rateSamples = 20  // Rejoin.Rate covers the last five seconds
)

// observe takes a sample every sampleEvery.
func (p *progress) observe(now time.Time, core *pbft.Core) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if k := len(p.samples); k > 0 && now.Sub(p.samples[k-1].at) < sampleEvery {
		return
	}
	p.add(sample{at: now, executed: core.Info().Committed, ahead: core.Ahead(), traffic: p.traffic})
}

func (p *progress) add(s sample) {
	s.adopted, s.download = p.adopted.Load(), p.download
	s.lags = p.behindAt(s.at, s.executed) > lagMax
	s.traffic.received += p.totals.TransferredBytes + uint64(p.unfinished.Load())
	if p.download != nil {
		s.traffic.received += p.download.Bytes.Load()
		s.bytes = p.download.Bytes.Load() + p.download.Kept.Load()
	}
	if len(p.samples) == samplesKept {
		p.samples = append(p.samples[:0], p.samples[1:]...)
	}
	p.samples = append(p.samples, s)
	p.executed, p.ahead = s.executed, s.ahead
}

// report returns the current position and an estimate of the time left.
func (p *progress) report(now time.Time) Rejoin {
	p.mu.Lock()
	defer p.mu.Unlock()
	r := p.totals
	r.Adopted, r.LeftMs = p.adopted.Load(), -1
	k := len(p.samples)
	if k == 0 {
		return r
	}
	last := p.samples[k-1]
	r.Executed, r.Target = uint64(p.executed), uint64(max(p.executed, p.ahead))
	r.Pace = p.pace(now)
	switch d := p.download; {
	case d != nil:
		p.transfer(&r, d, now)
	case r.behind() > uint64(p.slack):
		p.batches(&r, last)
	}
	return r
}

func (p *progress) transfer(r *Rejoin, d *transfer.Progress, now time.Time) {
	r.How, r.Target = RejoinTransfer, uint64(p.fetches)
	r.FetchedBytes, r.FetchedNodes, r.KeptBytes, r.StateBytes = d.Bytes.Load(), d.Nodes.Load(), d.Kept.Load(), d.Size.Load()
	done := r.FetchedBytes + r.KeptBytes
	for _, s := range p.newest(rateSamples) {
		if s.download == d {
			r.Rate = rate(float64(done-min(done, s.bytes)), now.Sub(s.at))
			break
		}
	}
	if r.StateBytes > 0 {
		r.LeftMs = left(float64(r.StateBytes-min(r.StateBytes, done)), r.Rate)
	}
}

// batches reports catching up batch by batch. The others keep moving, so the time left depends on how fast the lag
// shrinks.
func (p *progress) batches(r *Rejoin, last sample) {
	first := last
	for i := len(p.samples) - 1; i >= max(0, len(p.samples)-rateSamples) && p.samples[i].download == nil; i-- { // only samples outside a state transfer
		first = p.samples[i]
	}
	r.How = RejoinMessages
	if last.adopted > first.adopted {
		r.How = RejoinDecided
	}
	took := last.at.Sub(first.at)
	r.Rate = rate(float64(last.executed-min(last.executed, first.executed)), took)
	gained := float64(last.executed) - float64(first.executed) - (float64(last.ahead) - float64(first.ahead))
	r.LeftMs = left(float64(r.behind()), rate(gained, took))
}

func rate(amount float64, took time.Duration) float64 {
	if took <= 0 {
		return 0
	}
	return amount / took.Seconds()
}

// left is the time in milliseconds that an amount takes at a rate; -1 if there is no end in sight.
func left(amount, perSecond float64) int64 {
	const longest = 100 * 24 * time.Hour
	if perSecond <= 0 || amount/perSecond > longest.Seconds() {
		return -1
	}
	return int64(amount / perSecond * 1000)
}
