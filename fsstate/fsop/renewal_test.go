package fsop

import "testing"

// Any other operation would lose its place in a checkpoint within seconds.
func TestOnlyRenewalsRenew(t *testing.T) {
	for kind := range KindEnd {
		args := NewArgs(kind)
		if args == nil {
			continue
		}
		op, want := EncodeOp(&Op{Args: args}), kind == KindLockRenew || kind == KindKeepRemoved
		if Renews(op) != want {
			t.Errorf("%v renews: %v", kind, !want)
		}
		if Renews(op[:2]) {
			t.Errorf("two bytes of %v renew", kind)
		}
	}
}
