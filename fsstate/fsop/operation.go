package fsop

// operation describes one kind of operation. The table in operations.go has one per kind, and every
// question about a kind is answered from it, so no kind can be forgotten.
type operation struct {
	name    string
	effect  effect
	since   FeatureLevel // the first level that has this kind
	args    func() Args
	result  func(Status) Result
	objects func(Args) objects
	check   func(Args) *OpError
}

// effect is what an operation may change. Export policies depend on it, and whether the operation
// must be ordered.
type effect uint8

const (
	changesNothing effect = iota
	changesFiles          // or directories: refused in a read-only export
	changesLocks          // allowed in a read-only export
	changesRights         // needs an operator's signature, whatever the export
)

// from marks an operation as introduced by a later level.
func from(since FeatureLevel, o operation) operation {
	o.since = since
	return o
}

// objects are the handles in an operation's arguments. They decide which export the operation
// belongs to.
type objects [2]*Handle

// operation returns the description of a kind, nil for an unknown one.
func (k Kind) operation() *operation {
	if k == KindNone || k >= KindEnd {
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

// ReadOnly reports whether operations of the kind change nothing, so that they may take the
// read-only path.
func (k Kind) ReadOnly() bool {
	o := k.operation()
	return o != nil && o.effect == changesNothing
}

// NewArgs returns empty arguments of a kind, nil for an unknown one.
func NewArgs(kind Kind) Args {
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

// ObjectsOf returns the handles in arguments; the unused ones are nil.
func ObjectsOf(args Args) objects { return args.Kind().operation().objects(args) }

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

// describe makes the row of a kind. on is nil if it names no objects, and check if all arguments
// are valid.
func describe[A, R any, PA argsOf[A], PR resultOf[R]](name string, what effect, on func(PA) objects, check func(PA) *OpError) operation {
	return operation{
		name: name, effect: what,
		args: func() Args { return PA(new(A)) },
		result: func(s Status) Result {
			r := PR(new(R))
			r.fail(s)
			return r
		},
		objects: func(args Args) objects {
			if on == nil {
				return objects{}
			}
			return on(args.(PA))
		},
		check: func(args Args) *OpError {
			if check == nil {
				return nil
			}
			return check(args.(PA))
		},
	}
}

// Rest returns the operation that the front end must run next, if a result says that op has done
// only a part of its work; otherwise nil. Beside snapshots, a listing, a search, a new hole, and a
// change that makes a truncated file grow, may be too much for one operation. A change is repeated
// as it is, so that the duplicate-request cache knows its last answer by the client's call.
func (op *Op) Rest(r Result) *Op {
	if r.Code() != EAGAIN {
		return nil
	}
	switch a := op.Args.(type) {
	case *ReadDir:
		rest, args := *op, *a
		args.Cookie, rest.Args = r.(*ReadDirResult).Verf, &args
		return &rest
	case *Seek:
		rest, args := *op, *a
		args.Offset, rest.Args = r.(*SeekResult).Offset, &args
		return &rest
	}
	if WritesFiles(op.Args) {
		return op
	}
	return nil
}

// PastHandle returns the first handle in arguments that is InSnapshot, or nil.
func PastHandle(args Args) *Handle {
	for _, h := range ObjectsOf(args) {
		if h != nil && h.InSnapshot() {
			return h
		}
	}
	return nil
}

// InForce reports whether a feature level has an operation. Until it does, newer releases must
// answer like the older ones in the group, which do not know it.
func InForce(level FeatureLevel, op *Op) bool {
	if level < LevelACL && (op.Cred.LookedUp || rightsOf(op.Args) != nil) {
		return false
	}
	return op.Args.Kind().operation().since <= level
}

// WritesFiles reports whether an operation may change files or directories, not only locks or
// rights.
func WritesFiles(args Args) bool { return args.Kind().operation().effect == changesFiles }
