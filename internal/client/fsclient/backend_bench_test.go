package fsclient_test

import (
	"context"
	"fmt"
	"testing"

	"bfsd/fsstate/fsop"
	"bfsd/internal/client/fsclient"
	"bfsd/internal/test/world"
)

// asker asks the replicas for everything.
type asker struct{ *fsclient.Backend }

func (a asker) Invoke(ctx context.Context, op *fsop.Op) (fsop.Result, *fsop.Answer, error) {
	return a.Ask(ctx, op, false)
}

// BenchmarkBackend makes small files like cp does, and looks at them again, through a gateway that caches and
// through one that does not. It reports how many operations were sent to the replicas.
func BenchmarkBackend(b *testing.B) {
	o := backends
	o.Even = true
	for _, caches := range []bool{true, false} {
		b.Run(fmt.Sprintf("follows=%v", caches), func(b *testing.B) {
			f := cachingBackend(world.New(b, o), "a")
			ctx := b.Context()
			root := call[*fsop.LookupResult](ctx, b, f, &fsop.Resolve{Path: "/"}).Object
			awaitCaching(ctx, b, f, root)
			var through invoker = f
			if !caches {
				through = asker{f}
			}
			dir := call[*fsop.CreateResult](ctx, b, through, &fsop.Mkdir{Dir: root, Name: "dir"}).Object
			data := make([]byte, 3000)
			before := f.Sent()
			for i := 0; b.Loop(); i++ {
				file := call[*fsop.CreateResult](ctx, b, through, &fsop.Create{Dir: dir, Name: fmt.Sprint(i)}).Object
				call[*fsop.WriteResult](ctx, b, through, &fsop.Write{Object: file, Data: data})
				call[*fsop.GetAttrResult](ctx, b, through, &fsop.GetAttr{Object: file})
			}
			b.ReportMetric(float64(f.Sent()-before)/float64(b.N), "sent/op")
		})
	}
}
