package fsstate

// Invoke is ExecuteFrom for a front end in the same process: neither the operation nor its result is encoded. The answer is nil unless
// the operation has an Arrival and the rules in force know these. The caller must not change the result.
func (fs *FS) Invoke(via FrontEnd, op *Op, now Time) (Result, *Answer) {
	defer betweenCalls(fs)
	fs.encoding = AppendOp(fs.encoding[:0], op) // the duplicate-request cache recognizes it by that
	r, encoded := fs.execute(via, fs.view().own(op), op.valid(), fs.encoding, now)
	if r == nil {
		r, _ = DecodeResult(op.Args.Kind(), encoded) // our own encoding
	}
	return fs.view().reply(op, r, fs.late)
}

// Ask is Invoke for a read-only operation, as QueryFrom is ExecuteFrom. Any number of goroutines may call it while nobody changes the
// file system.
func (fs *FS) Ask(via FrontEnd, op *Op) (Result, *Answer) {
	v, o := fs.view(), fs.view().own(op)
	who, r, _ := v.accept(via, o, op.valid())
	if r == nil {
		r = v.result(who, o)
	}
	return v.reply(op, r, false)
}

// own returns an operation for admit, which replaces the credential if there is an export policy.
func (v view) own(op *Op) *Op {
	if v.super.policy == nil {
		return op
	}
	o := *op
	return &o
}

func (v view) reply(op *Op, r Result, late bool) (Result, *Answer) {
	if h, alone := r.(Head); alone {
		r = NewResult(op.Args.Kind(), h.Status)
	}
	if op.Arrival == nil || v.super.rules < rulesData {
		return r, nil
	}
	return r, &Answer{Position: v.super.dupNext, Late: late}
}

// Rest returns the operation that the front end must run next, if a result says that op has done only a part of its work; otherwise nil. Beside
// snapshots, a listing, and a change that makes a truncated file grow, may be too much for one operation.
func (op *Op) Rest(r Result) *Op {
	if r.Code() != EAGAIN {
		return nil
	}
	if a, ok := op.Args.(*ReadDir); ok {
		rest, args := *op, *a
		args.Cookie, rest.Args = r.(*ReadDirResult).Verf, &args
		return &rest
	}
	if op.Args.Kind().operation().effect == changesFiles {
		return op
	}
	return nil
}
