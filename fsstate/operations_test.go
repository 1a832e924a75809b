package fsstate

import (
	"reflect"
	"testing"
)

// A kind without a row would panic at its first operation, and one with another kind's row would do the wrong thing.
func TestEveryKindHasItsRow(t *testing.T) {
	names := map[string]bool{}
	for k := KindNone + 1; k < kindEnd; k++ {
		o := k.operation()
		if o.args == nil {
			t.Errorf("operations has no row for kind %d", uint8(k))
			continue
		}
		args := newArgs(k)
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
		if reads := o.effect == changesNothing; reads != (o.query != nil) || reads != (o.change == nil) || reads != k.ReadOnly() {
			t.Errorf("%v: effect %d, a query: %v, a change: %v", k, o.effect, o.query != nil, o.change != nil)
		}
	}
	for _, k := range []Kind{KindNone, kindEnd, 255} {
		if newArgs(k) != nil || NewResult(k, OK) != nil || k.ReadOnly() {
			t.Errorf("kind %d should not exist", uint8(k))
		}
	}
}

// The export policy does not see a handle that a row omits, so guessing that handle would bypass the policy.
func TestEveryHandleIsAnObject(t *testing.T) {
	for k := KindNone + 1; k < kindEnd; k++ {
		if k == KindLockAnswer || k == KindObserve {
			continue // a front end must be able to report its callback even after the export was withdrawn, and observes for all its users
		}
		args := newArgs(k)
		var want []*Handle
		for v, i := reflect.ValueOf(args).Elem(), 0; i < v.NumField(); i++ {
			if h, ok := v.Field(i).Addr().Interface().(*Handle); ok {
				want = append(want, h)
			}
		}
		var got []*Handle
		for _, h := range objectsOf(args) {
			if h != nil {
				got = append(got, h)
			}
		}
		if !reflect.DeepEqual(got, want) || len(got) > 0 && got[0] != want[0] || len(got) > 1 && got[1] != want[1] {
			t.Errorf("%v has %d handles, its row names %d", k, len(want), len(got))
		}
	}
}

// Only the signature decides about operations that operators sign. The export decides about all other changes.
func TestRightsAreChangedBySignedOrdersAlone(t *testing.T) {
	fs := withSettings(t, configured)
	fs.Raise(RulesNewest)
	for k := KindNone + 1; k < kindEnd; k++ {
		_, signed := reflect.TypeOf(newArgs(k)).Elem().FieldByName("Signature")
		if k == KindVoteSettings || k == KindVoteRoom {
			continue // only replicas may: see TestAQuorumOfReplicasMakesTheSettings, TestReplicasAloneVoteForRoom
		}
		if k == KindUpkeep {
			continue // it does only what is due: see TestOnlyAnOperatorDeletesASnapshot
		}
		if signed != (k.operation().effect == changesRights) {
			t.Errorf("%v: signed: %v, effect %d", k, signed, k.operation().effect)
		}
		if !signed {
			continue
		}
		if s := executed[Result](t, fs, operator.ID, newArgs(k)).Code(); s != EPERM {
			t.Errorf("%v without an operator's signature: status %d, want %d", k, s, EPERM)
		}
	}
}
