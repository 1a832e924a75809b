package fsservice

import (
	"testing"

	"bfsd/fsstate/fsop"
	"bfsd/replica/wire"
)

func TestOperationsAreNamedByKind(t *testing.T) {
	encode := func(args fsop.Args) []byte { return fsop.EncodeOp(&fsop.Op{Args: args}) }
	var s Service
	for _, c := range []struct {
		op   []byte
		want string
	}{
		{encode(&fsop.Mkdir{Name: "secret"}), "mkdir"},
		{encode(&fsop.Write{Data: []byte("secret")}), "write"},
		{encode(&fsop.SetSnapshots{}), "snapshot"},
		{encode(&fsop.GetAttr{}), ""},
		{encode(&fsop.LockRenew{}), ""},
		{encode(&fsop.Upkeep{}), ""},
		{encode(&fsop.Uncover{}), ""},
		{encode(&fsop.PauseCovers{}), ""},
		{wire.LastNumberQuestion(), ""},
		{[]byte{0x92, 0x95, 0xcc, 0xff}, ""},
		{nil, ""},
	} {
		var got string
		allocations := testing.AllocsPerRun(10, func() { got = s.Name(c.op) })
		if got != c.want || allocations != 0 {
			t.Errorf("%q is named %q with %v allocations, want %q", c.op, got, allocations, c.want)
		}
	}
}
