package fsclient_test

import (
	"context"
	"fmt"
	"testing"

	"bfsd/fsstate"
	"bfsd/internal/client/fsclient"
	"bfsd/internal/test/world"
)

// asker asks the replicas for everything.
type asker struct{ *fsclient.Follower }

func (a asker) Invoke(ctx context.Context, op *fsstate.Op) (fsstate.Result, *fsstate.Answer, error) {
	return a.Ask(ctx, op, false)
}

// BenchmarkFollower makes small files like cp does, and looks at them again, through a gateway that follows the group and
// through one that does not. It reports how many operations were sent to the replicas.
func BenchmarkFollower(b *testing.B) {
	o := backends
	o.Even = true
	for _, caches := range []bool{true, false} {
		b.Run(fmt.Sprintf("follows=%v", caches), func(b *testing.B) {
			f := follower(world.New(b, o), "a")
			ctx := b.Context()
			root := call[*fsstate.LookupResult](ctx, b, f, &fsstate.Resolve{Path: "/"}).Object
			follows(ctx, b, f, root)
			var through invoker = f
			if !caches {
				through = asker{f}
			}
			dir := call[*fsstate.CreateResult](ctx, b, through, &fsstate.Mkdir{Dir: root, Name: "dir"}).Object
			data := make([]byte, 3000)
			before := f.Sent()
			for i := 0; b.Loop(); i++ {
				file := call[*fsstate.CreateResult](ctx, b, through, &fsstate.Create{Dir: dir, Name: fmt.Sprint(i)}).Object
				call[*fsstate.WriteResult](ctx, b, through, &fsstate.Write{Object: file, Data: data})
				call[*fsstate.GetAttrResult](ctx, b, through, &fsstate.GetAttr{Object: file})
			}
			b.ReportMetric(float64(f.Sent()-before)/float64(b.N), "sent/op")
		})
	}
}
