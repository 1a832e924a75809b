package server_test

import (
	"fmt"
	"maps"
	"regexp"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"bfsd/internal/server/fsservice"
	"bfsd/internal/test/race"
	"bfsd/internal/test/world"
	"bfsd/replica/config"
)

func TestAGatewayAllocatesLittleForACall(t *testing.T) {
	limitAllocations(t, gatewayCode, map[string]allocated{
		"OPEN that creates": {72, 8500}, "WRITE": {48, 6500}, "CLOSE": {21, 1500}, "OPEN": {28, 2150}, "GETATTR": {18, 1300},
	})
}

func TestFourReplicasAllocateLittleForAChange(t *testing.T) {
	limitAllocations(t, replicaCode, map[string]allocated{"OPEN that creates": {420, 75_000}, "WRITE": {420, 75_000}})
}

// limitAllocations counts what some code allocates for each of the first kinds of calls. The world's
// time is simulated, so the machine's load causes no retransmission and ends no lease.
func limitAllocations(t *testing.T, code *regexp.Regexp, limits map[string]allocated) {
	if race.On {
		t.Skip("the race detector allocates, and empties pools")
	}
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // each processor has its own part of a pool
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	defer func(rate int) { runtime.MemProfileRate = rate }(runtime.MemProfileRate)
	runtime.MemProfileRate = 0

	// A world has no loopback. A call from its desk costs what one from there does.
	admitDesk := func(c *config.Cluster) {
		c.Exports = append(c.Exports, config.Export{Path: "/", FrontEnds: []string{"a"}, Machines: []string{"192.0.2.100"}})
	}
	world.Run(t, world.Options{Empty: true, Even: true, Gateways: []string{"a"}, Cluster: admitDesk}, func(t *testing.T, w *world.World) {
		awaitSettings(w)
		_, root := w.Gateways[0].Mount()
		c := mountAsLinux(t, w, w.Gateways[0])
		w.Until("a cache that answers", func() bool {
			c.getAttr(openFile{fh: root})
			return cacheMetrics(t, w.Gateways[0])["hits_total"] > 0
		})
		var files [warmCalls + countedCalls]openFile
		for _, step := range []struct {
			name string
			call func(i int)
		}{
			{"OPEN that creates", func(i int) { files[i] = c.create(root, fmt.Sprint("file", i)) }},
			{"WRITE", func(i int) { c.write(files[i], strings.Repeat("x", 1000)) }},
			{"CLOSE", func(i int) { c.close(files[i]) }},
			{"OPEN", func(i int) { files[i] = c.open(files[i].fh) }},
			{"GETATTR", func(i int) { c.getAttr(files[i]) }},
		}[:len(limits)] {
			most := limits[step.name]
			got, details := allocatedPerCall(code, step.call)
			t.Logf("%s: %.1f objects, %.0f bytes", step.name, got.objects, got.bytes)
			if got.objects == 0 || got.objects > most.objects || got.bytes > most.bytes {
				t.Errorf("%s may allocate %+v, and allocates:\n%s", step.name, most, details)
			}
		}
	})
}

// awaitSettings waits for a new cluster's settings, which recall everything when they take effect.
func awaitSettings(w *world.World) {
	w.Until("the settings", func() bool {
		state, ok := w.Replicas[0].Node().State(w.Context())
		if !ok {
			return false
		}
		defer state.Release()
		return fsservice.State(state).Settings() != nil
	})
}

const warmCalls, countedCalls = 8, 32

type allocated struct{ objects, bytes float64 }

// allocatedPerCall returns the mean of what some code allocates, and a table of the places.
func allocatedPerCall(code *regexp.Regexp, call func(i int)) (mean allocated, details string) {
	before := allocations(code)
	for i := range warmCalls + countedCalls {
		if i == warmCalls {
			runtime.MemProfileRate = 1
		}
		call(i)
		synctest.Wait()
	}
	runtime.MemProfileRate = 0
	after := allocations(code)
	for _, place := range slices.Sorted(maps.Keys(after)) {
		objects := (after[place].objects - before[place].objects) / countedCalls
		bytes := (after[place].bytes - before[place].bytes) / countedCalls
		mean.objects += objects
		mean.bytes += bytes
		if bytes >= 4 {
			details += fmt.Sprintf("%5.1f %5.0f %s\n", objects, bytes, place)
		}
	}
	return mean, details
}

// allocations sums up the heap profile by place. Replicas and gateway share the process, so only
// stacks tell them apart. That leaves out the reading and writing of links.
func allocations(code *regexp.Regexp) map[string]allocated {
	runtime.GC() // publishes the profile
	var records []runtime.MemProfileRecord
	for n, ok := runtime.MemProfile(nil, true); !ok; n, ok = runtime.MemProfile(records, true) {
		records = make([]runtime.MemProfileRecord, n)
	}
	sums := map[string]allocated{}
	for _, r := range records {
		if place, ok := placeIn(code, r.Stack()); ok {
			sums[place] = allocated{sums[place].objects + float64(r.AllocObjects), sums[place].bytes + float64(r.AllocBytes)}
		}
	}
	return sums
}

var (
	gatewayCode = regexp.MustCompile(`^bfsd/(nfs|internal/client|replica/client)`)
	replicaCode = regexp.MustCompile(`^bfsd/replica(\.|/internal/outbox)`)
	testCode    = regexp.MustCompile(`^bfsd/(internal/(test|server_test)|nfs/rpc\.\(\*Client\))`)
	// pollingCode runs by the clock, so its cost would fall on whichever calls are counted at that time.
	pollingCode = regexp.MustCompile(`^bfsd/internal/client/fsclient\.AwaitRival`)
)

// placeIn returns a stack's innermost line of this module, if the stack passes through some code.
func placeIn(code *regexp.Regexp, stack []uintptr) (place string, ok bool) {
	frames := runtime.CallersFrames(stack)
	for f, _ := frames.Next(); f.PC != 0; f, _ = frames.Next() {
		if testCode.MatchString(f.Function) || pollingCode.MatchString(f.Function) {
			return "", false
		}
		if place == "" && strings.HasPrefix(f.Function, "bfsd/") {
			place = fmt.Sprint(f.Function, ":", f.Line)
		}
		ok = ok || code.MatchString(f.Function)
	}
	return place, ok
}
