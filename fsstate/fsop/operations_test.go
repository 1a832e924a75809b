package fsop

import (
	"reflect"
	"testing"
)

// A kind without a row would panic at its first operation, and one with another kind's row would do
// the wrong thing.
func TestEveryKindHasItsRow(t *testing.T) {
	names := map[string]bool{}
	for k := KindNone + 1; k < KindEnd; k++ {
		o := k.operation()
		if o.args == nil {
			t.Errorf("operations has no row for kind %d", uint8(k))
			continue
		}
		args := NewArgs(k)
		if args.Kind() != k {
			t.Errorf("the row of kind %d makes arguments of kind %v", uint8(k), args.Kind())
		}
		if name := reflect.TypeOf(args).Elem().Name(); k.String() != name || names[name] {
			t.Errorf("the row of %s is called %q", name, k)
		}
		names[k.String()] = true
		if r := NewResult(k, EIO); r.Code() != EIO {
			t.Errorf("%v: a failed result has status %d", k, r.Code())
		}
	}
	for _, k := range []Kind{KindNone, KindEnd, 255} {
		if NewArgs(k) != nil || NewResult(k, OK) != nil || k.ReadOnly() {
			t.Errorf("kind %d should not exist", uint8(k))
		}
	}
}

// The export policy does not see a handle that a row omits, so guessing that handle would bypass
// the policy.
func TestEveryHandleIsAnObject(t *testing.T) {
	for k := KindNone + 1; k < KindEnd; k++ {
		if k == KindLockAnswer || k == KindObserve || k == KindFill {
			continue // a front end must be able to report its callback even after the export was withdrawn, and observes for all its users
		}
		args := NewArgs(k)
		want := handlesIn(reflect.ValueOf(args).Elem())
		if k == KindCopyRange {
			want = want[:1] // see fsstate.TestCopyRange_appliesTheExportOfEachFile
		}
		var got []*Handle
		for _, h := range ObjectsOf(args) {
			if h != nil {
				got = append(got, h)
			}
		}
		if !reflect.DeepEqual(got, want) || len(got) > 0 && got[0] != want[0] || len(got) > 1 && got[1] != want[1] {
			t.Errorf("%v has %d handles, its row names %d", k, len(want), len(got))
		}
	}
}

func handlesIn(v reflect.Value) (handles []*Handle) {
	if h, ok := v.Addr().Interface().(*Handle); ok {
		return []*Handle{h}
	}
	for i := 0; v.Kind() == reflect.Struct && i < v.NumField(); i++ {
		handles = append(handles, handlesIn(v.Field(i))...)
	}
	return handles
}

func TestRightsNeedASignature(t *testing.T) {
	for k := KindNone + 1; k < KindEnd; k++ {
		if k == KindVoteSettings || k == KindVoteRoom || k == KindUpkeep {
			continue // only replicas may vote, and Upkeep does only what is due
		}
		if k == KindChangeLedger || k == KindSubmitProposal {
			continue // the signature is inside the command, or there are several
		}
		if _, signed := reflect.TypeOf(NewArgs(k)).Elem().FieldByName("Signature"); signed != (k.operation().effect == changesRights) {
			t.Errorf("%v: signed: %v, effect %d", k, signed, k.operation().effect)
		}
	}
}
