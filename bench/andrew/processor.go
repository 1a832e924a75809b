package main

import (
	"bfsd/bench/internal/launch"
	"bfsd/internal/admin/bench/workload"
)

// processorMeter measures the processor time that all processes of a server use during each phase.
// A nil meter measures nothing.
type processorMeter struct {
	server  *launch.Group
	atStart launch.Usage       // of the current phase
	seconds map[string]float64 // by phase, and their sum as timeTotal
	err     error
}

// newProcessorMeter returns nil if the time would be wrong: knfsd has no processes, a fault ends
// some, and the phases of several machines overlap.
func newProcessorMeter(o *observation, srv *server) *processorMeter {
	if srv == nil || srv.process == nil || o.Fault != faultNone || o.Machines > 1 {
		return nil
	}
	return &processorMeter{server: &srv.Group, seconds: map[string]float64{}}
}

func (p *processorMeter) tell(m workload.Mark) {
	if p == nil || (m.Point != workload.PhaseStart && m.Point != workload.PhaseDone) {
		return
	}
	now, err := p.server.Usage()
	if err != nil {
		p.err = err
		return
	}
	if m.Point == workload.PhaseStart {
		p.atStart = now
		return
	}
	p.seconds[m.Phase] = now.Since(p.atStart).Seconds()
	p.seconds[timeTotal] += p.seconds[m.Phase]
}

func (p *processorMeter) result() (map[string]float64, error) {
	if p == nil {
		return nil, nil
	}
	return p.seconds, p.err
}
