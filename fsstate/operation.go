package fsstate

// operation describes one kind of operation. The table in operations.go has one per kind, and every question about a kind is
// answered from it, so no kind can be forgotten.
type operation struct {
	name    string
	effect  effect
	since   Rules // the first rules that have this kind
	args    func() Args
	result  func(Status) Result
	objects func(Args) objects
	check   func(Args) *OpError
	change  func(fs *FS, via FrontEnd, op *Op, now Time) Result // nil if read-only
	query   func(v view, who caller, op *Op) Result             // nil unless read-only
}

// effect is what an operation may change. Export policies depend on it, and whether the operation must be ordered.
type effect uint8

const (
	changesNothing effect = iota
	changesFiles          // or directories: refused in a read-only export
	changesLocks          // allowed in a read-only export
	changesRights         // needs an operator's signature, whatever the export
)

// inForce reports whether the rules in force have this operation. Until they do, newer releases must answer like the older ones
// in the group, which do not know it.
func (s *super) inForce(o *Op) bool { return o.Args.Kind().operation().since <= s.rules }

// from marks an operation as introduced by later rules.
func from(since Rules, o operation) operation {
	o.since = since
	return o
}

// objects are the handles in an operation's arguments. They decide which export the operation belongs to.
type objects [2]*Handle

// operation returns the description of a kind, nil for an unknown one.
func (k Kind) operation() *operation {
	if k == KindNone || k >= kindEnd {
		return nil
	}
	return &operations[k]
}

// String is the name of the kind's arguments.
func (k Kind) String() string {
	if o := k.operation(); o != nil {
		return o.name
	}
	return "unknown operation"
}

// ReadOnly reports whether operations of the kind change nothing, so that they may take the read-only path.
func (k Kind) ReadOnly() bool {
	o := k.operation()
	return o != nil && o.effect == changesNothing
}

// newArgs returns empty arguments of a kind, nil for an unknown one.
func newArgs(kind Kind) Args {
	if o := kind.operation(); o != nil {
		return o.args()
	}
	return nil
}

// NewResult returns a result that holds only a status, nil for an unknown kind.
func NewResult(kind Kind, s Status) Result {
	if o := kind.operation(); o != nil {
		return o.result(s)
	}
	return nil
}

func objectsOf(args Args) objects { return args.Kind().operation().objects(args) }

// argsOf and resultOf constrain type parameters to pointers to argument and result structs.
type argsOf[A any] interface {
	*A
	Args
}

type resultOf[R any] interface {
	*R
	Result
	fail(Status)
}

// reading describes a read-only operation. A nil check accepts all arguments.
func reading[A, R any, PA argsOf[A], PR resultOf[R]](
	name string, on func(PA) objects, check func(PA) *OpError, query func(view, caller, *Op, PA) PR,
) operation {
	o := describe[A, R](name, changesNothing, on, check, PR(nil))
	o.query = func(v view, who caller, op *Op) Result { return query(v, who, op, op.Args.(PA)) }
	return o
}

// forOperators describes a read-only operation that tells about all files. It fails with EPERM for a gateway, which may not see them all.
func forOperators[A, R any, PA argsOf[A], PR resultOf[R]](name string, query func(view, PA) PR) operation {
	return reading(name, func(PA) objects { return objects{} }, nil, func(v view, who caller, _ *Op, a PA) PR {
		if v.seesAll(who.via) {
			return query(v, a)
		}
		r := PR(new(R))
		r.fail(EPERM)
		return r
	})
}

// seesAll reports whether a front end is an operator's or a replica's.
func (v view) seesAll(via FrontEnd) bool {
	if s := v.super.settings; s != nil {
		m := s.Member(via)
		return m == nil || m.Operator
	}
	return true
}

// changing describes an operation that may change something. A nil check accepts all arguments.
func changing[A, R any, PA argsOf[A], PR resultOf[R]](
	name string, what effect, on func(PA) objects, check func(PA) *OpError, change func(*FS, FrontEnd, *Op, PA, Time) PR,
) operation {
	o := describe[A, R](name, what, on, check, PR(nil))
	o.change = func(fs *FS, via FrontEnd, op *Op, now Time) Result { return change(fs, via, op, op.Args.(PA), now) }
	return o
}

func describe[A, R any, PA argsOf[A], PR resultOf[R]](name string, what effect, on func(PA) objects, check func(PA) *OpError, _ PR) operation {
	return operation{
		name: name, effect: what,
		args: func() Args { return PA(new(A)) },
		result: func(s Status) Result {
			r := PR(new(R))
			r.fail(s)
			return r
		},
		objects: func(args Args) objects { return on(args.(PA)) },
		check: func(args Args) *OpError {
			if check == nil {
				return nil
			}
			return check(args.(PA))
		},
	}
}

// byUser and byReader adapt operations that need only a credential and their arguments.
func byUser[A, R any](change func(*FS, *Cred, *A, Time) *R) func(*FS, FrontEnd, *Op, *A, Time) *R {
	return func(fs *FS, _ FrontEnd, op *Op, a *A, now Time) *R { return change(fs, &op.Cred, a, now) }
}

func byReader[A, R any](query func(view, *Cred, *A) *R) func(view, caller, *Op, *A) *R {
	return func(v view, _ caller, op *Op, a *A) *R { return query(v, &op.Cred, a) }
}

// byMachine adapts lock operations that depend on the calling machine.
func byMachine[A, R any](change func(*FS, *Op, *A, Time) *R) func(*FS, FrontEnd, *Op, *A, Time) *R {
	return func(fs *FS, _ FrontEnd, op *Op, a *A, now Time) *R { return change(fs, op, a, now) }
}

// byFrontEnd adapts lock operations that depend on the front end.
func byFrontEnd[A, R any](change func(*FS, FrontEnd, *A, Time) *R) func(*FS, FrontEnd, *Op, *A, Time) *R {
	return func(fs *FS, via FrontEnd, _ *Op, a *A, now Time) *R { return change(fs, via, a, now) }
}
