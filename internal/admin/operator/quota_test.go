package operator

import (
	"context"
	"path/filepath"
	"testing"

	"pgregory.net/rapid"

	"bfsd/fsstate"
	"bfsd/internal/test/tier"
)

// rival is a cluster where another operator acts right after the first operation of a kind.
type rival struct {
	*town
	after fsstate.Kind
	act   func()
}

// Invoke implements group.
func (r *rival) Invoke(ctx context.Context, op []byte, readOnly bool) ([]byte, error) {
	result, err := r.town.Invoke(ctx, op, readOnly)
	if o, _ := fsstate.DecodeOp(op); o.Args.Kind() == r.after && r.act != nil {
		act := r.act
		r.act = nil
		act()
	}
	return result, err
}

func against(w *town, after fsstate.Kind, act func()) *Operator {
	o := *w.Operator
	o.client = &rival{w, after, act}
	return &o
}

// Two operators change different limits of one user at the same time. Both are in force afterwards.
func TestOperatorsDoNotUndoEachOthersQuotas(t *testing.T) {
	tier.Slow(t)
	rapid.Check(t, func(t *rapid.T) {
		w := newTown(t, filepath.Join("none", "needed"))
		uid := rapid.SampledFrom([]uint32{0, 1000, fsstate.EveryUser}).Draw(t, "user")
		set := func(o *Operator, change func(*fsstate.UserQuota)) {
			if err := o.SetQuota(uid, func(q *fsstate.UserQuota) error { change(q); return nil }); err != nil {
				t.Fatal(err)
			}
		}
		set(against(w, fsstate.KindGetQuota, func() {
			set(w.Operator, func(q *fsstate.UserQuota) { q.MaxFiles = 7 })
		}), func(q *fsstate.UserQuota) { q.MaxBytes = 1 << 20 })
		now, err := w.quotas(uid)
		if err != nil {
			t.Fatal(err)
		}
		if q := quotaOf(now, uid); q.MaxFiles != 7 || q.MaxBytes != 1<<20 {
			t.Fatalf("the quota is %+v", q)
		}
	})
}

// One operator ends all quotas, and another one makes a new one at once, which begins a long count.
func TestEndingQuotasDoesNotWaitForOthers(t *testing.T) {
	done := false
	rapid.Check(t, func(t *rapid.T) {
		if done {
			return // once is enough for so many files
		}
		done = true
		w := newTown(t, filepath.Join("none", "needed"))
		for i := range 6000 {
			w.fs.Apply(&fsstate.Op{Args: &fsstate.Mknod{Dir: w.files["/"], Name: string(rune(0x4e00 + i)), Type: fsstate.TypeFIFO}}, w.now)
		}
		o := against(w, fsstate.KindSetQuota, func() {
			order := fsstate.EncodeQuotaOrder(&fsstate.QuotaOrder{Replaces: 1, Users: []fsstate.UserQuota{{UID: 1000, MaxFiles: 7}}})
			if r, err := invoke[*fsstate.SetQuotaResult](w.Operator, &fsstate.SetQuota{Order: order, Signature: w.sign(fsstate.QuotaOrderDomain, order)}); err != nil || r.Status != fsstate.OK {
				t.Fatalf("%+v, %v", r, err)
			}
		})
		if err := o.EndQuotas(); err != nil {
			t.Fatal(err)
		}
	})
}
