package main

import (
	"fmt"
	"slices"

	"bfsd/bench/internal/result"
	"bfsd/internal/admin/bench/measure"
	"bfsd/internal/admin/bench/workload"
	"bfsd/replica/defence"
)

type (
	summary       result.Files
	targetSummary = result.Target
	settings      = result.Settings
)

// about describes what was run.
func (b *benchmark) about() map[string]string {
	list := map[string]string{}
	for _, t := range b.round(1) {
		list[t.target.label()] = t.target.about
		if t.fault.name != faultNone {
			list[t.fault.name] = t.fault.about
		}
		if t.fault.name == slowPrimary && b.options.Slow > 0 {
			list[t.fault.name] = fmt.Sprintf("the first f primaries are Byzantine and propose every batch %v late", b.options.Slow)
		}
	}
	return list
}

// baseline returns the target to which the others are compared; "" if there is none. Without a
// choice that is plain, or else the last one. It must have a verified run without a fault.
func baseline(observations []observation, chosen string, targets []string) string {
	measured := slices.DeleteFunc(slices.Clone(targets), func(target string) bool {
		return !slices.ContainsFunc(observations, func(o observation) bool { return o.Target == target && o.Verified && o.Fault == faultNone })
	})
	wanted := []string{targetPlain, targetPlain + "@4.2"}
	if chosen != "" {
		wanted = []string{chosen}
	} else if len(measured) > 1 {
		wanted = append(wanted, measured[len(measured)-1])
	}
	for _, target := range wanted {
		if slices.Contains(measured, target) {
			return target
		}
	}
	return ""
}

// summarize groups observations by target, fault and machines, in the order of first appearance,
// and compares them with the baseline if that has runs with as many machines.
func summarize(observations []observation, baseline string) []targetSummary {
	type key struct {
		target, fault string
		machines      int
	}
	keyOf := func(o observation) key { return key{o.Target, o.Fault, o.Machines} }
	var summaries []targetSummary
	for _, k := range result.Distinct(observations, keyOf) {
		all := result.Where(observations, func(o observation) bool { return keyOf(o) == k })
		good := result.Where(all, func(o observation) bool { return o.Verified })
		s := summarizeTarget(good)
		s.Target, s.Fault, s.Replicas, s.Durability = k.target, k.fault, all[0].Replicas, all[0].Durability
		s.Machines = k.machines
		s.Off = all[0].Off
		s.Runs, s.Failed = len(all), len(all)-len(good)
		s.AgainstOld = againstOld(observations, k.target, k.fault, observation.times)
		s.ProcessorAgainstOld = againstOld(observations, k.target, k.fault, observation.processorTimes)
		summaries = append(summaries, s)
	}
	find := func(target string, machines int) *targetSummary {
		return result.First(summaries, func(s targetSummary) bool {
			return s.Target == target && s.Fault == faultNone && s.Machines == machines
		})
	}
	for i := range summaries {
		s := &summaries[i]
		if base := find(baseline, s.Machines); base != nil {
			setRatios(s, base)
		}
		if normal := find(s.Target, s.Machines); normal != nil && s.Fault != faultNone && s.Total != nil && normal.Total != nil {
			s.ToNormal = new(s.Total.Median / normal.Total.Median)
		}
	}
	return summaries
}

func summarizeTarget(runs []observation) targetSummary {
	s := targetSummary{Phases: map[workload.Phase]*measure.Statistic{}, Rates: map[workload.Phase]*measure.Statistic{}}
	s.Processor = map[string]*measure.Statistic{}
	of := func(value func(observation) (float64, bool)) *measure.Statistic {
		var values []float64
		for _, o := range runs {
			if v, ok := value(o); ok {
				values = append(values, v)
			}
		}
		return measure.NewStatistic(values)
	}
	for _, run := range runs {
		for p := range run.Phases {
			s.Phases[p] = of(func(o observation) (float64, bool) { v, ok := o.Phases[p]; return v, ok })
		}
		for name := range run.Processor {
			s.Processor[name] = of(func(o observation) (float64, bool) { return o.Processor[name], o.Processor != nil })
		}
		for p := range run.Rates {
			s.Rates[p] = of(func(o observation) (float64, bool) { v, ok := o.Rates[p]; return v, ok })
		}
	}
	s.Total = of(func(o observation) (float64, bool) { return o.Total, true })
	s.TotalWithoutMake = of(func(o observation) (float64, bool) { return o.Total - o.Phases[workload.PhaseMake], true })
	s.LongestPause = of(func(o observation) (float64, bool) { return o.LongestPause, o.LongestPause > 0 })
	s.Probe = of(func(o observation) (float64, bool) {
		if o.Probe == nil {
			return 0, false
		}
		return o.Probe.P50, true
	})
	if len(runs) > 0 && runs[0].Traffic != nil {
		s.ReplicaCalls = of(func(o observation) (float64, bool) { return float64(o.Traffic.Calls), true })
		s.WorkloadCalls = of(func(o observation) (float64, bool) { return float64(o.Traffic.WorkloadCalls), true })
		s.ReadOnlyCalls = of(func(o observation) (float64, bool) { return float64(o.Traffic.ReadOnlyCalls), true })
		s.ReplicaBytes = of(func(o observation) (float64, bool) { return float64(o.Traffic.Bytes), true })
		s.Defences = map[defence.Kind]*measure.Statistic{}
		for kind := range runs[0].Traffic.Defences {
			s.Defences[kind] = of(func(o observation) (float64, bool) { return float64(o.Traffic.Defences[kind]), true })
		}
	}
	s.Recovered = of(func(o observation) (float64, bool) { return o.Recovered, o.Recovered > 0 })
	s.ViewChanges = of(func(o observation) (float64, bool) { return float64(o.ViewChanges), o.Replicas > 0 })
	s.RPCs = of(func(o observation) (float64, bool) {
		if o.RPCs == nil {
			return 0, false
		}
		return float64(*o.RPCs), true
	})
	return s
}

func setRatios(s, base *targetSummary) {
	for p, stat := range s.Phases {
		stat.Compare(base.Phases[p])
	}
	for p, stat := range s.Rates {
		stat.Compare(base.Rates[p])
	}
	for name, stat := range s.Processor {
		stat.Compare(base.Processor[name])
	}
	s.Total.Compare(base.Total)
	s.TotalWithoutMake.Compare(base.TotalWithoutMake)
	s.LongestPause.Compare(base.LongestPause)
	s.RPCs.Compare(base.RPCs)
	s.Probe.Compare(base.Probe)
}
