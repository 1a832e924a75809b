package statuspage

import (
	"context"
	"sync"
	"time"
)

// Diagram is the data of the page at /diagram. It has no names.
type Diagram struct {
	Replicas []Lane   `json:"replicas"`
	Request  *Request `json:"request"` // nil if none was seen
}

// Lane is a replica in the diagram.
type Lane struct {
	ID int  `json:"id"`
	Up bool `json:"up"`
}

// diagramSource queries all replicas, at most once per freshFor.
type diagramSource struct {
	replicas *gatherer

	mu    sync.Mutex // held during queries: other callers wait for the same answers
	asked time.Time
	last  Diagram
}

func (s *diagramSource) diagram(ctx context.Context) (Diagram, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(s.asked) < freshFor {
		return s.last, nil
	}
	ctx = context.WithoutCancel(ctx) // the answer is for other callers too
	cluster := s.replicas.cfg.cluster()
	answers := make([]answer, cluster.N())
	var wg sync.WaitGroup
	for i := range answers {
		wg.Go(func() { answers[i].report, answers[i].err = s.replicas.fetch(ctx, i, cluster.Replicas[i].Status) })
	}
	wg.Wait()
	s.last = Diagram{Request: pick(cluster.F(), answers)}
	for id := range answers {
		s.last.Replicas = append(s.last.Replicas, Lane{ID: id, Up: answers[id].err == nil})
	}
	s.asked = time.Now()
	return s.last, nil
}
