package order

import (
	"crypto/sha256"

	"bfsd/fsstate/fsop"
)

// Claims precede any check of rights, which only the backend can make. If each refusal took an
// agreement of its own, a user without rights could keep a file's writers waiting. So a refusal also
// answers the waiting calls in which the same user asks for the same right. They had arrived before
// it began, so they could have run at that moment, and would have been refused. They never execute,
// and so undo nothing.

// refusalsMax bounds Queue.refusals. Forgetting one costs an agreement.
const refusalsMax = 1024

// rightKey is the digest of a change without the arguments on which rights do not depend.
type rightKey [sha256.Size]byte

type refusal struct {
	status fsop.Status
	upTo   uint64 // the last turn that had entered when the refused change began
}

// Change runs a change of the turn's call by invoke, unless another call's refusal answers it.
func (t *Turn) Change(op *fsop.Op, invoke func() (fsop.Result, error)) (fsop.Result, error) {
	if t == nil || !t.waited {
		return invoke()
	}
	t.waited = false // this change may give the call's next one its rights
	q, key := t.queue, rightOf(op)
	q.mu.Lock()
	known, entered := q.refusals[key], q.entered
	q.mu.Unlock()
	if t.number <= known.upTo {
		return fsop.NewResult(op.Args.Kind(), known.status), nil
	}
	res, err := invoke()
	if err != nil {
		return nil, err
	}
	if status := res.Code(); status == fsop.EPERM || status == fsop.EACCES || status == fsop.EROFS {
		q.addRefusal(key, refusal{status, entered})
	}
	return res, nil
}

func (q *Queue) addRefusal(key rightKey, r refusal) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.refusals == nil || len(q.refusals) >= refusalsMax {
		q.refusals = make(map[rightKey]refusal)
	}
	q.refusals[key] = r
}

func rightOf(op *fsop.Op) rightKey {
	args := op.Args
	switch a := args.(type) {
	case *fsop.Write:
		args = &fsop.Write{Object: a.Object, Data: make([]byte, min(1, len(a.Data)))}
	case *fsop.SetAttr:
		bare := *a
		bare.Set.Atime.Time, bare.Set.Mtime.Time = 0, 0
		if a.Set.Mode != nil {
			bare.Set.Mode = new(uint32)
		}
		if a.Set.Size != nil {
			bare.Set.Size = new(uint64)
		}
		args = &bare
	}
	return sha256.Sum256(fsop.EncodeOp(&fsop.Op{Cred: op.Cred, Machine: op.Machine, Args: args}))
}
