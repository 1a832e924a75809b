package fsop

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"bfsd/internal/base/chain"
)

func bundleOf(count, size int) []byte {
	ops := make([]*Op, count)
	for i := range ops {
		ops[i] = &Op{Arrival: new(Arrival), Args: &Write{Offset: uint64(i * size), Data: bytes.Repeat([]byte{byte(i)}, size)}}
	}
	request, _ := AppendBundle(nil, ops, &Order{After: chain.Name{Slot: 1, Number: 2}})
	return request
}

func TestABundleHasItsOperationsWhole(t *testing.T) {
	name := strings.Repeat("n", 255)
	longest := &Op{
		Cred:    Cred{LookedUp: true, GIDs: make([]uint32, LookedUpMax), Claimed: slices.Repeat([]uint32{1 << 31}, 16)},
		Machine: name[:MachineMax], Args: &Write{Offset: 1, Data: bytes.Repeat([]byte("x"), PagedMin-1)},
		Arrival: &Arrival{Client: LockClient{Via: name, Name: name}, Order: &Order{Size: 1}},
	}
	ops := []*Op{longest, {Args: &Write{Data: []byte("y")}}}
	request, labels := AppendBundle(nil, ops, new(Order))
	b, ok := CutBundle(request)
	if !ok || labels != nil {
		t.Fatalf("it is a bundle: %t; labels %x", ok, labels)
	}
	for head, data := range b.All() {
		if want := AppendOp(AppendArrival(nil, ops[0].Arrival), ops[0]); !bytes.Equal(slices.Concat(head, data), want) {
			t.Errorf("an operation of %d bytes has %d and %d", len(want), len(head), len(data))
		}
		ops = ops[1:]
	}
	if name := Follows(bundleOf(2, 1)); len(ops) > 0 || name.Number != 2 {
		t.Errorf("%d operations are missing; a bundle follows %+v", len(ops), name)
	}
}

func TestBundlesBeyondTheLimitsAreNone(t *testing.T) {
	for name, request := range map[string][]byte{
		"empty":           bundleOf(0, 1),
		"too many writes": bundleOf(BundleMax+1, 1),
		"too many bytes":  bundleOf(17, PagedMin-1),
		"no data":         bundleOf(2, 0),
		"cut off":         bundleOf(2, 100)[:orderLen+20],
		"a byte more":     append(bundleOf(2, 100), 0),
	} {
		if _, ok := CutBundle(request); ok {
			t.Errorf("%s: it is a bundle", name)
		}
	}
}

func TestTinyWritesCountAsPages(t *testing.T) {
	for _, c := range []struct {
		size  int
		level FeatureLevel
		want  int
	}{{1, LevelBundles, BundleMax * (PageSize - 1)}, {PageSize, LevelBundles, 0}, {1, LevelBundles - 1, 0}} {
		if work := EncodedWork(bundleOf(BundleMax, c.size), c.level); work != c.want {
			t.Errorf("%+v: the work is %d", c, work)
		}
	}
}

func FuzzCutBundle(f *testing.F) {
	f.Add(bundleOf(3, 10))
	f.Add(AppendBundledResult(AppendBundledResult(nil, []byte("a")), []byte("bc")))
	f.Fuzz(func(t *testing.T, request []byte) {
		BundledResult(request, 1)
		b, ok := CutBundle(request)
		if !ok {
			return
		}
		count, size := 0, orderLen+2
		for head, data := range b.All() {
			count, size = count+1, size+4+len(head)+len(data)
		}
		if count > BundleMax || size != len(request) {
			t.Errorf("%d operations cover %d of %d bytes", count, size, len(request))
		}
	})
}
