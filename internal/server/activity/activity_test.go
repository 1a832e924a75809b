package activity

import (
	"bytes"
	"fmt"
	"math"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"bfsd/fsstate"
	"bfsd/fsstate/fsop"
	"bfsd/replica/wire"
)

func byNumber(client wire.ClientID, machine string) Caller {
	return Caller{fmt.Sprint(uint32(client)), machine}
}

func lockBy(machine string) []byte {
	return fsop.EncodeOp(&fsop.Op{Machine: machine, Args: &fsop.Lock{}})
}

// encodings returns an operation of the machine m in each form that front ends send.
func encodings(args fsop.Args) (all [][]byte) {
	pipelined := &fsop.Arrival{Client: fsop.LockClient{Name: "c"}, Pipeline: &fsop.Pipeline{Earlier: []fsop.Range{{From: 1, End: 9}}}}
	for _, arrival := range []*fsop.Arrival{nil, {}, pipelined} {
		for _, cred := range []fsop.Cred{{}, {UID: 70000, GIDs: make([]uint32, 16)}, {LookedUp: true, GIDs: make([]uint32, 100), Claimed: []uint32{4}}} {
			all = append(all, fsop.AppendOp(fsop.AppendArrival(nil, arrival), &fsop.Op{Cred: cred, Machine: "m", XID: 1 << 30, Args: args}))
		}
	}
	return all
}

func TestEachWriteOfABundleCounts(t *testing.T) {
	write := &fsop.Op{Machine: "m", Arrival: new(fsop.Arrival), Args: &fsop.Write{Data: make([]byte, 300)}}
	request, _ := fsop.AppendBundle(nil, []*fsop.Op{write, write, write}, new(fsop.Order))
	table := NewTable()
	table.Count(7, request, nil)
	if got := table.Totals(byNumber)[Caller{"7", "m"}]; got != (Counts{Changes: 3, WrittenBytes: 900}) {
		t.Errorf("three writes count as %v", got)
	}
	if allocated := testing.AllocsPerRun(10, func() { table.Count(7, request, nil) }); allocated > 0 {
		t.Errorf("counting allocates %v objects", allocated)
	}
}

// copied returns the result of a copy into a file that then stores so many bytes.
func copied(count, used uint64) []byte {
	wcc := fsop.Wcc{Before: &fsop.PreAttr{Mtime: -1}, After: &fsop.Attr{Used: used}}
	return fsop.EncodeResult(&fsop.RangeResult{Wcc: wcc, Count: count})
}

func TestAGatewaysCopyCountsAsWritten(t *testing.T) {
	fs := fsstate.New(fsstate.Config{Mode: 0o777, FeatureLevel: fsop.LevelNewest})
	do := func(args fsop.Args) fsop.Result { return fs.Apply(&fsop.Op{Args: args}, 1) }
	root := do(&fsop.Resolve{}).(*fsop.LookupResult).Object
	from := do(&fsop.Create{Dir: root, Name: "from"}).(*fsop.CreateResult).Object
	to := do(&fsop.Create{Dir: root, Name: "to"}).(*fsop.CreateResult).Object
	do(&fsop.Write{Object: from, Data: bytes.Repeat([]byte{1}, 3000)})
	op := fsop.AppendOp(fsop.AppendArrival(nil, new(fsop.Arrival)), &fsop.Op{Machine: "m", Args: &fsop.CopyRange{From: from, To: to}})
	table, result := NewTable(), fs.Execute(7, op, fsstate.Pages{}, 2)
	table.Count(7, op, result)
	if got := table.Totals(byNumber)[Caller{"7", "m"}]; got != (Counts{Changes: 1, WrittenBytes: 3000}) {
		t.Errorf("it counts as %v", got)
	}
	if allocated := testing.AllocsPerRun(10, func() { table.Count(7, op, result) }); allocated > 0 {
		t.Errorf("counting allocates %v objects", allocated)
	}
}

func TestCallsCountByKindInEveryEncoding(t *testing.T) {
	for _, c := range []struct {
		args   fsop.Args
		result []byte
		want   Counts
	}{
		{&fsop.Write{Offset: 1 << 40, Data: make([]byte, 300)}, nil, Counts{Changes: 1, WrittenBytes: 300}},
		{&fsop.Create{Name: "n", Set: fsop.SetAttrs{Umask: 0o22}}, nil, Counts{Changes: 1}},
		{&fsop.CopyRange{}, copied(3000, 4096), Counts{Changes: 1, WrittenBytes: 3000}},
		{&fsop.CopyRange{}, copied(1<<40, 1<<30), Counts{Changes: 1, WrittenBytes: fsop.CopyMax}}, // mostly holes
		{&fsop.CopyRange{}, copied(1<<40, 0), Counts{Changes: 1}},
		{&fsop.CopyRange{Length: 3000}, fsop.EncodeResult(fsop.NewResult(fsop.KindCopyRange, fsop.EACCES)), Counts{Changes: 1}},
		{&fsop.CopyRange{Length: 3000}, copied(3000, 4096)[:20], Counts{Changes: 1}},
		{&fsop.Allocate{Length: 3000}, copied(3000, 4096), Counts{Changes: 1}},
		{&fsop.SetXattr{Name: "user.a", Value: make([]byte, 300)}, nil, Counts{Changes: 1, WrittenBytes: 300}},
		{&fsop.GetXattr{Name: "user.a"}, make([]byte, 100), Counts{Reads: 1, ReadBytes: 100}},
		{&fsop.Unlock{}, nil, Counts{Locks: 1}},
		{&fsop.Fill{}, make([]byte, 100), Counts{Reads: 1}},
		{&fsop.Read{Count: 1 << 16}, nil, Counts{Reads: 1, ReadBytes: 1 << 16}},
		{&fsop.Read{Count: 1 << 16}, make([]byte, 100), Counts{Reads: 1, ReadBytes: 100}},
	} {
		for i, op := range encodings(c.args) {
			table := NewTable()
			table.Count(7, op, c.result)
			table.Count(8, op, c.result)
			got := table.Totals(byNumber)
			if got[Caller{"7", "m"}] != c.want {
				t.Errorf("%T in encoding %d counts as %v, want %v", c.args, i, got, c.want)
			}
		}
	}
}

func TestInvalidCallsCountForTheirGateway(t *testing.T) {
	table, calls := NewTable(), 1.0
	table.Count(7, lockBy(strings.Repeat("m", fsop.MachineMax+1)), nil)
	for _, op := range encodings(&fsop.Write{Data: []byte("data")}) {
		for end := range op {
			table.Count(7, op[:end], nil)
			calls++
		}
	}
	got := table.Totals(byNumber)
	if got[Caller{"7", ""}].plus(got[Caller{"7", "m"}]) != (Counts{Changes: calls}) {
		t.Errorf("%v invalid calls count as %v", calls, got)
	}
}

func TestCountingAllocatesNothing(t *testing.T) {
	table, ops := NewTable(), encodings(&fsop.Write{Data: make([]byte, 4096)})
	for kind := fsop.KindNone + 1; kind < fsop.KindEnd; kind++ {
		ops = append(ops, encodings(fsop.NewArgs(kind))...)
	}
	allocations := testing.AllocsPerRun(5, func() {
		for i, op := range ops {
			table.Count(0, op, nil)
			table.Count(wire.ClientID(i), op, nil) // takes another's row
		}
	})
	if allocations > 0 {
		t.Errorf("%d calls allocate %v times", 2*len(ops), allocations)
	}
}

func TestRatesCoverTheLastSeconds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table := NewTable()
		for tick := range 200 {
			table.Count(7, lockBy("m"), nil)
			time.Sleep(100 * time.Millisecond)
			got := table.Rates(byNumber).Rows[0].Locks
			if tick >= 10*window && math.Abs(got-10) > 1e-6 {
				t.Fatalf("at tick %d, ten locks a second count as %v", tick, got)
			}
		}
		time.Sleep(window * time.Second)
		if rows := table.Rates(byNumber).Rows; len(rows) > 0 {
			t.Errorf("an idle machine shows: %v", rows)
		}
	})
}

// Machines that were much busier have filled the table, and new ones keep coming.
func TestABusyMachineGetsARowInAFullTable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table := NewTable()
		large := fsop.EncodeOp(&fsop.Op{Args: &fsop.Read{Count: fsop.IOMax}})
		for i := range 100 * (rowsMax - 1) {
			table.Count(wire.ClientID(i%(rowsMax-1)), large, nil)
		}
		time.Sleep(time.Minute)
		for i := range 1000 {
			if i%10 == 0 {
				table.Count(7, lockBy("busy"), nil)
			}
			table.Count(7, lockBy(fmt.Sprint(i)), nil)
		}
		all, _ := Combine(0, []Rates{table.Rates(byNumber)})
		got := all.First(1)
		if got.Rows[0] != (Row{Caller{"7", "busy"}, Counts{Locks: 25}}) || got.Others != (Counts{Locks: 250}) {
			t.Errorf("100 locks among 1000 others in four seconds count as %v", got)
		}
	})
}

func TestLiarsNeitherHideNorAccuse(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		f := rapid.IntRange(1, 3).Draw(t, "f")
		answers := rapid.IntRange(0, 3*f+1).Draw(t, "answers")
		truth := rapid.Float64Range(90, 110)
		lie := rapid.SampledFrom([]float64{0, 1, -math.MaxFloat64, math.MaxFloat64})
		counts := func(from *rapid.Generator[float64]) (c Counts) {
			for _, field := range c.fields() {
				*field = from.Draw(t, "number")
			}
			return c
		}
		said := make([]Rates, answers)
		for i := range said {
			if i >= f {
				said[i] = Rates{Rows: []Row{{Caller{"g", "busy"}, counts(truth)}}}
				continue
			}
			said[i].Others = counts(lie)
			for _, machine := range rapid.SliceOfN(rapid.SampledFrom([]string{"busy", "idle"}), 0, 5).Draw(t, "rows") {
				said[i].Rows = append(said[i].Rows, Row{Caller{"g", machine}, counts(lie)})
			}
		}
		got, ok := Combine(f, rapid.Permutation(said).Draw(t, "order"))
		if ok != (answers > 2*f) {
			t.Fatalf("%d answers are enough: %v", answers, ok)
		}
		if !ok {
			return
		}
		if len(got.Rows) != 1 || got.Rows[0].Machine != "busy" || got.Others != (Counts{}) {
			t.Fatalf("the result is %v", got)
		}
		for _, field := range got.Rows[0].fields() {
			if *field < 90 || *field > 110 {
				t.Fatalf("no correct replica is near %v", got)
			}
		}
	})
}

func TestRowsThatTooFewReplicasHaveCountForOthers(t *testing.T) {
	var said []Rates
	for i := range 4 {
		said = append(said, Rates{Rows: []Row{{Caller{"g", fmt.Sprint(i)}, Counts{Reads: 1}}}, Others: Counts{Reads: 3}})
	}
	got, _ := Combine(1, said)
	if len(got.Rows) > 0 || got.Others.Reads != 4 {
		t.Errorf("four reads count as %v", got)
	}
}
