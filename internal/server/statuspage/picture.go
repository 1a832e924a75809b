package statuspage

import (
	"slices"
	"strings"
	"time"

	"bfsd/internal/base/terminal"
	"bfsd/internal/cluster/verdict"
	"bfsd/internal/server/activity"
	"bfsd/replica/config"
	"bfsd/replica/observe"
)

// Picture is the state of the cluster, combined from all replicas' answers.
type Picture struct {
	Diagnosis

	Server    string             `json:"server"` // the process that made it
	AtMs      int64              `json:"at_ms"`
	Epoch     uint64             `json:"epoch"` // that the chain proves
	N         int                `json:"n"`
	F         int                `json:"f"`
	Up        int                `json:"up"`
	View      *uint64            `json:"view"` // reached by at least f+1 replicas; nil if too few tell
	Health    verdict.Condition  `json:"health"`
	Headline  string             `json:"verdict"`
	Room      string             `json:"room"`      // how full the file system is; "" if unknown
	Snapshots []observe.Snapshot `json:"snapshots"` // as f+1 replicas report them
	Replicas  []Replica          `json:"replicas"`
	Busiest   *activity.Rates    `json:"busiest"` // nil if too few replicas tell
	Timeline  []Moment           `json:"timeline"`
	Calls     []CallSample       `json:"calls"` // of the front end that serves the page
}

// Replica combines a replica's own report with those of the others.
type Replica struct {
	ID          int                  `json:"id"`
	Address     string               `json:"address"` // for peers, as in cluster.toml
	Page        string               `json:"page"`    // the URL of its status page; "" if it has none
	Up          bool                 `json:"up"`
	Error       string               `json:"error,omitempty"`
	Role        string               `json:"role"`   // primary, backup
	Health      string               `json:"health"` // a verdict.State, or a value of outside
	Status      observe.Status       `json:"status"`
	Rejoin      string               `json:"rejoin"`
	Disk        string               `json:"disk,omitempty"`
	Behind      uint64               `json:"behind"` // batches behind what f+1 replicas have committed
	SuspectedBy []int                `json:"suspected_by"`
	Load        []observe.LoadSample `json:"load"`
}

// outside has the health of replicas that answer, but count for no quorum.
var outside = map[observe.Outside]string{
	observe.OutsideJoining: "joining",
	observe.OutsideRetired: "retired",
	observe.OutsideBehind:  "in an earlier epoch",
	observe.OutsideAhead:   "in an unproven epoch",
}

// dropForeign replaces the answers that are not those of the cluster's replicas by errors.
func dropForeign(cluster *config.Cluster, answers []answer) {
	for id := range answers {
		if err := verdict.CheckIdentity(&answers[id].report.Status, cluster, id); err != nil {
			answers[id] = answer{err: err}
		}
	}
}

// draw combines the answers. now is the time of this process's clock.
func draw(f int, epoch uint64, answers []answer, d Diagnosis, now time.Time) Picture {
	p := Picture{Diagnosis: d, AtMs: now.UnixMilli(), Epoch: epoch, N: len(answers), F: f, Replicas: make([]Replica, len(answers))}
	v := &d.Verdict
	for i := range answers {
		p.Replicas[i] = one(i, epoch, &answers[i], v.Replicas[i].State)
		if p.Replicas[i].Up {
			p.Up++
		} else {
			answers[i].report = observe.Report{} // its events concern another group
		}
	}
	if v.Witnessed {
		p.View = new(v.View)
		p.Replicas[v.View%uint64(p.N)].Role = "primary"
	}
	p.compare(v.Committed)
	p.summarise()
	if files := p.files(); files != nil {
		p.Room, p.Snapshots = files.String(), files.Snapshots
	}
	p.Timeline = moments(answers)
	return p
}

// one converts a replica's own report, and limits its size.
func one(i int, epoch uint64, a *answer, state verdict.State) Replica {
	r := Replica{ID: i, Role: "backup", Health: string(state)}
	if a.err != nil {
		r.Error = clip(terminal.NetworkReason(a.err))
		return r
	}
	if why := a.report.Status.OutsideOf(epoch); why != "" {
		r.Health = outside[why]
		return r
	}
	r.Up, r.Status = true, a.report.Status
	s := &r.Status
	s.ID, s.Root, s.StableRoot, s.Durability, s.Version = uint32(i), clip(s.Root), clip(s.StableRoot), clip(s.Durability), clip(s.Version)
	s.Epoch = nil          // the findings have what f+1 replicas say of it
	s.OtherBeginning = nil // and so has the verdict of this
	s.LostGateways, s.AddedGateways = nil, nil
	s.Damage, s.Suspicions, s.Linked = atMost(s.Damage, 8), atMost(s.Suspicions, 64), atMost(s.Linked, 16)
	for k := range s.Damage {
		s.Damage[k] = clip(s.Damage[k])
	}
	for k := range s.Suspicions {
		s.Suspicions[k].What = clip(s.Suspicions[k].What)
	}
	if s.Disk != nil {
		r.Disk = clip(s.Disk.String())
	}
	r.Rejoin = clip(s.Rejoin.String())
	r.Load = atMost(a.report.Load, samplesKept)
	return r
}

// files describes how full the file system is: the median of the replicas' reports, which f of them cannot move at
// will. It takes the lists out of these reports.
func (p *Picture) files() *observe.FileUse {
	var said []*observe.FileUse
	for i := range p.Replicas {
		if s := &p.Replicas[i].Status; s.Files != nil {
			said = append(said, s.Files)
			s.Files = new(*s.Files)
			s.Files.Snapshots, s.Files.Surplus = nil, nil // once is enough, and a faulty replica's list may be huge
		}
	}
	return observe.MedianUse(said, p.F)
}

// compare sets each replica's lag and accusers.
func (p *Picture) compare(committed uint64) {
	for i := range p.Replicas {
		r := &p.Replicas[i]
		about := func(s observe.Suspicion) bool { return int64(s.Replica) == int64(i) }
		for j := range p.Replicas {
			if j != i && slices.ContainsFunc(p.Replicas[j].Status.Suspicions, about) {
				r.SuspectedBy = append(r.SuspectedBy, j)
			}
		}
		if r.Up && !r.Status.Rejoin.How.Starting() && committed > r.Status.Committed {
			r.Behind = committed - r.Status.Committed
		}
	}
}

// summarise sets the headline from the diagnosis.
func (p *Picture) summarise() {
	health := p.Verdict.Health(p.Circumstances)
	health.Reasons = editEach(health.Reasons, func(reason *string) { *reason = clip(*reason) })
	p.Health, p.Headline = health.State, health.String()
}

// Moment is an event, with the replicas that report it.
type Moment struct {
	AtMs   int64  `json:"at_ms"` // when it was first seen
	Event  string `json:"event"`
	View   uint64 `json:"view"`
	About  int64  `json:"about"` // -1: no replica in particular
	Reason string `json:"reason"`
	By     []int  `json:"by"` // replicas that report it
	Count  uint64 `json:"count"`
}

// togetherMs is how far apart two replicas' reports of the same event may be.
const togetherMs = 5000

// moments merges the events in the replicas' reports, newest first.
func moments(answers []answer) []Moment {
	var all []Moment
	for i := range answers {
		for _, o := range atMost(answers[i].report.Occurrences, 128) {
			at := slices.IndexFunc(all, func(m Moment) bool {
				return m.Event == clip(o.Event) && m.About == o.About && m.View == o.View && !slices.Contains(m.By, i) &&
					m.AtMs-o.AtMs < togetherMs && o.AtMs-m.AtMs < togetherMs
			})
			if at < 0 {
				all = append(all, Moment{plausible(o.AtMs), clip(o.Event), o.View, o.About, clip(o.Reason), []int{i}, o.Count})
				continue
			}
			m := &all[at]
			m.By = append(m.By, i)
			m.AtMs, m.Count = min(m.AtMs, o.AtMs), max(m.Count, o.Count)
			if m.Reason == "" || m.Reason == "joined" {
				m.Reason = clip(o.Reason)
			}
		}
	}
	slices.SortStableFunc(all, func(a, b Moment) int { return int(b.AtMs - a.AtMs) })
	return atMost(all, 100)
}

// plausible limits a time to the range of JavaScript dates.
func plausible(ms int64) int64 { return min(max(ms, 0), 1<<52) }

// clip limits the length of a replica's text.
func clip(s string) string {
	const longest = 200
	if len(s) > longest {
		return strings.ToValidUTF8(s[:longest], "") + "…"
	}
	return s
}

func atMost[T any](s []T, n int) []T {
	return s[:min(len(s), n)]
}
