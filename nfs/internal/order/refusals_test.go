package order

import (
	"testing"
	"testing/synctest"

	"bfsd/fsstate/fsop"
)

func TestARefusalAnswersOnlyWaitingCallsThatNeedTheSameRight(t *testing.T) {
	chmod := func(mode uint32) *fsop.SetAttr { return &fsop.SetAttr{Set: fsop.SetAttrs{Mode: &mode}} }
	for name, c := range map[string]struct {
		next        fsop.Op
		late        bool // it arrives while the first is at the replicas
		first, want fsop.Status
	}{
		"another mode":    {next: fsop.Op{Args: chmod(0o600)}, first: fsop.EPERM, want: fsop.EPERM},
		"a later call":    {next: fsop.Op{Args: chmod(0)}, first: fsop.EPERM, late: true},
		"another user":    {next: fsop.Op{Args: chmod(0), Cred: fsop.Cred{UID: 1}}, first: fsop.EPERM},
		"another machine": {next: fsop.Op{Args: chmod(0), Machine: "192.0.2.1"}, first: fsop.EPERM},
		"a truncation":    {next: fsop.Op{Args: &fsop.SetAttr{Set: fsop.SetAttrs{Size: new(uint64)}}}, first: fsop.EPERM},
		"another error":   {next: fsop.Op{Args: chmod(0)}, first: fsop.ENOSPC},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var q Queue
				q.write(0, 0)
				change := func(turn *Turn, op *fsop.Op, status fsop.Status, meanwhile func()) fsop.Status {
					res, err := turn.Change(op, func() (fsop.Result, error) {
						meanwhile()
						return fsop.NewResult(op.Args.Kind(), status), nil
					})
					if err != nil {
						t.Fatal(err)
					}
					return res.Code()
				}
				first, next := q.write(0, 0), q.write(0, 0)
				waits(t, first)
				change(first, &fsop.Op{Args: chmod(0)}, c.first, func() {
					if c.late {
						next = q.write(0, 0)
					}
				})
				waits(t, next)
				if got := change(next, &c.next, fsop.OK, func() {}); got != c.want {
					t.Errorf("the next call gets %v, want %v", got, c.want)
				}
				if got := change(next, &c.next, fsop.OK, func() {}); got != fsop.OK {
					t.Errorf("its second change gets %v", got)
				}
			})
		})
	}
}
