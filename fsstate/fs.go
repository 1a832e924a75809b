package fsstate

import (
	"fmt"
	"iter"
	"sync/atomic"

	"bfsd/internal/tree"
)

// Default limits of a file system.
const (
	bytesMaxDefault  = 16 << 30
	inodesMaxDefault = 16 << 20
)

// Config describes a new file system. All replicas must be given the same.
type Config struct {
	Seed      Seed   // public: clients can compute the handles of files created under the first rules from it
	MaxBytes  uint64 // quota for data and names; 0 means 16 GiB
	MaxInodes uint64 // 0 means 16 Mi
	UID, GID  uint32 // of the root directory
	Mode      uint32 // of the root directory; 0 means 0755

	// Duplicates is the capacity of the duplicate-request cache, in answers (see duplicates.go). 0 means DuplicatesDefault; a
	// negative number disables the cache.
	Duplicates int
	// Rules are the initial rules. 0 means RulesFirst, which every replica of a new group knows.
	Rules Rules

	// Schedule is the initial schedule of snapshots, which must be valid. Rules must know snapshots, unless it is the zero value.
	Schedule Schedule

	// Exports is the initial policy, which must be valid; its directories are created. Nil exports everything to
	// everybody.
	Exports []Export
	// Signed reports whether an operator of the state's cluster has signed a message, given the keys that members have by orders.
	// It must be a function of its arguments. If nil, nobody may give orders.
	Signed func(keys MemberKeys, message, signature []byte) bool
	// MayHave judges a key that an operator orders for a member: ENOENT if there is no such member, ENOTSUPP if orders cannot
	// replace its key, EINVAL if the key is invalid, EEXIST if a member has or had it. It must be a function of its arguments. If
	// nil, no key can be replaced.
	MayHave func(keys MemberKeys, member FrontEnd, key []byte) Status

	// Replicas is the number of replicas, and Keys judges members' keys. By rules that know Settings they replace Signed and
	// MayHave.
	Replicas int
	Keys     Judge
}

func (c *Config) setDefaults() {
	if c.MaxBytes == 0 {
		c.MaxBytes = bytesMaxDefault
	}
	if c.MaxInodes == 0 {
		c.MaxInodes = inodesMaxDefault
	}
	if c.Mode == 0 {
		c.Mode = 0o755
	}
	if c.Duplicates == 0 {
		c.Duplicates = DuplicatesDefault
	}
	if c.Rules == 0 {
		c.Rules = RulesFirst
	}
}

// FS is the file system. Only one goroutine may use it; others may use its Snapshots.
type FS struct {
	tree    *tree.Tree
	pages   atomic.Pointer[tree.PageCache] // nil: all pages are in memory
	super   super
	stored  super // the superblock in the tree; flush updates it before it is read
	signed  func(keys MemberKeys, message, signature []byte) bool
	mayHave func(keys MemberKeys, member FrontEnd, key []byte) Status

	judge    Judge
	replicas int

	page         [pageSize]byte
	encoding     []byte // of the last operation that was not encoded: see Invoke
	effects      effects
	arrival      *Arrival // of the current operation, if it came with one
	firstOfBatch bool     // no change before the current one had the same agreed time
	late         bool     // the last operation was refused: see Answer

	lockFiles map[uint64]*fileLocks // by inode number: a cache of what the tree says about files' locks
}

// New makes a file system that holds an empty root directory.
func New(cfg Config) *FS {
	cfg.setDefaults()
	fs := &FS{tree: tree.New(), signed: cfg.Signed, mayHave: cfg.MayHave, judge: cfg.Keys, replicas: cfg.Replicas, super: super{
		nextIno: rootIno + 1, inodes: 1, bytesMax: cfg.MaxBytes, inodesMax: cfg.MaxInodes, seed: cfg.Seed,
		dupMax: uint64(max(0, cfg.Duplicates)), rules: cfg.Rules,
	}}
	fs.put(&inode{
		ino: rootIno, gen: generation(&cfg.Seed, rootIno), typ: TypeDirectory, mode: cfg.Mode & modeMask, nlink: 2,
		uid: cfg.UID, gid: cfg.GID, parent: rootIno,
	})
	if cfg.Exports != nil {
		fs.export(cfg.Exports)
	}
	if cfg.Schedule.Every > 0 {
		s := fs.changeSnapshots()
		s.Schedule = cfg.Schedule
		fs.putSnapshotsHead(s)
	}
	fs.flush()
	betweenCalls(fs)
	return fs
}

// betweenCalls lets tests move all pages out of memory before each operation.
var betweenCalls = func(*FS) {}

// Execute is ExecuteFrom for the server's own front end.
func (fs *FS) Execute(op []byte, now Time) []byte { return fs.ExecuteFrom(LocalFrontEnd, op, now) }

// ExecuteFrom decodes and runs one operation from a front end, at the batch's agreed time, and returns its encoded result. There
// is a result for any input: EBADOP if it is not an operation.
func (fs *FS) ExecuteFrom(via FrontEnd, op []byte, now Time) []byte {
	return fs.ExecutePaged(via, op, Pages{}, now)
}

// ExecutePaged is ExecuteFrom for an operation that ends in pages.
func (fs *FS) ExecutePaged(via FrontEnd, op []byte, pages Pages, now Time) []byte {
	defer betweenCalls(fs)
	arrival, op := fs.view().arrived(op)
	o, err := DecodeOp(op)
	if err == nil && pages.areWritten(o, op) {
		o.digests = pages.Digests
	}
	if o != nil {
		o.Arrival = arrival
	}
	r, result := fs.execute(via, o, err, op, now)
	if result == nil {
		result = EncodeResult(r)
	}
	if arrival != nil {
		result = fs.view().answered(fs.late, result)
	}
	return result
}

// execute runs an operation, to which op decodes with err. It returns the result, its encoding, or both: whatever is at hand.
func (fs *FS) execute(via FrontEnd, o *Op, err error, op []byte, now Time) (r Result, encoded []byte) {
	fs.effects.pairs, fs.late = fs.effects.pairs[:0], false
	v := fs.view()
	if r := v.unwanted(via, o); r != nil {
		return r, nil
	}
	if err != nil {
		return v.refuse(via, o, err), nil
	}
	who := v.callerOf(via, o)
	if s := v.admit(who, o); s != OK {
		return v.notAdmitted(o, s), nil
	}
	if o.Args.Kind().ReadOnly() {
		return nil, v.encoded(who, o)
	}
	return fs.once(via, o, op, now)
}

// Query is QueryFrom for the server's own front end.
func (fs *FS) Query(op []byte) (result []byte, ok bool) { return fs.QueryFrom(LocalFrontEnd, op) }

// QueryFrom answers a front end's read-only operation from the current state; ok is false if op is not read-only.
func (fs *FS) QueryFrom(via FrontEnd, op []byte) (result []byte, ok bool) {
	v := fs.view()
	arrival, op := v.arrived(op)
	if result, ok = v.answer(via, op); ok && arrival != nil {
		result = v.answered(false, result)
	}
	return result, ok
}

// Apply runs one of the server's own operations at the batch's agreed time. The export policy does not apply to it.
func (fs *FS) Apply(op *Op, now Time) Result {
	defer betweenCalls(fs)
	if err := op.check(); err != nil {
		return refused(op, err.Status)
	}
	if op.Args.Kind().ReadOnly() {
		return fs.view().query(caller{via: LocalFrontEnd}, op)
	}
	return fs.change(LocalFrontEnd, op, now)
}

// change runs a checked operation that may change something.
func (fs *FS) change(via FrontEnd, op *Op, now Time) Result {
	fs.effects.pairs = fs.effects.pairs[:0]
	before := fs.super.wallTime()
	fs.firstOfBatch = now != before-fs.super.ahead
	if now = fs.super.tick(now); now < before {
		fs.clocksCorrected()
	}
	fs.beginSchedule()
	fs.countFiles(countedAtOnce)
	if fs.view().inPast(op.Args) {
		return fs.view().changePast(op)
	}
	does := op.Args.Kind().operation()
	if does.effect != changesFiles {
		now = fs.super.last
	}
	return does.change(fs, via, op, now)
}

// answer decodes and answers a read-only operation; ok is false if it is not read-only.
func (v view) answer(via FrontEnd, op []byte) (result []byte, ok bool) {
	o, err := DecodeOp(op)
	who, r, ok := v.accept(via, o, err)
	switch {
	case !ok:
		return nil, false
	case r != nil:
		return EncodeResult(r), true
	}
	return v.encoded(who, o), true
}

// accept admits a read-only operation, which was decoded with err. It returns the result if the operation is refused; ok is false if
// it is not read-only. Operations that do not decode count as read-only: they change nothing.
func (v view) accept(via FrontEnd, o *Op, err error) (who caller, refusal Result, ok bool) {
	if r := v.unwanted(via, o); r != nil {
		return who, r, true
	}
	if err != nil {
		return who, v.refuse(via, o, err), true
	}
	if !o.Args.Kind().ReadOnly() {
		return who, nil, false
	}
	who = v.callerOf(via, o)
	if s := v.admit(who, o); s != OK {
		return who, refused(o, s), true
	}
	return who, nil, true
}

// result answers a read-only operation that has been checked and admitted.
func (v view) result(who caller, op *Op) Result { return v.withdraw(who, op.Args, v.query(who, op)) }

// encoded is EncodeResult of result.
func (v view) encoded(who caller, op *Op) []byte {
	if a, ok := op.Args.(*Read); ok && !v.inPast(a) {
		return v.readEncoded(&op.Cred, a)
	}
	return EncodeResult(v.result(who, op))
}

// query runs a read-only operation that has been checked.
func (v view) query(who caller, op *Op) Result {
	if v.inPast(op.Args) {
		return v.queryPast(who, op)
	}
	return op.Args.Kind().operation().query(v, who, op)
}

// Root returns the digest of everything replicated.
func (fs *FS) Root() [32]byte {
	fs.flush()
	return fs.tree.Root()
}

func (fs *FS) view() view { return view{Reader: fs.tree.Reader(), super: &fs.super} }

// flush brings the superblock in the tree up to date.
func (fs *FS) flush() {
	if fs.stored != fs.super {
		fs.tree.Put(tree.Key{}, fs.super.encode())
		fs.stored = fs.super
	}
}

func (fs *FS) put(n *inode) {
	fs.preserveInode(n.ino)
	fs.recount(n.ino, n)
	var buf [inodeExtraLen]byte
	fs.tree.Put(inodeKey(n.ino), n.encode(&buf))
	fs.note(inodeKey(n.ino))
}

// reload reads the superblock after the tree was replaced.
func (fs *FS) reload() error {
	fs.forgetLocks()
	b, _ := fs.tree.Get(tree.Key{})
	var s super
	if err := s.decode(b); err != nil {
		return err
	}
	var err error
	if s.policy, err = fs.loadPolicy(); err != nil {
		return err
	}
	if s.keys, err = fs.loadKeys(); err != nil {
		return err
	}
	if s.settings, err = fs.loadSettings(); err != nil {
		return err
	}
	if s.snapshots, s.held, err = fs.loadSnapshots(); err != nil {
		return err
	}
	s.quotas, s.exportQuotas, s.room = fs.loadQuotas(), fs.loadExportQuotas(), fs.countRoom()
	fs.super, fs.stored = s, s
	return nil
}

// Distrust discards all cached digests, so the next Root or Restore hashes all content again. This finds state that was corrupted
// in memory, and Restore repairs it.
func (fs *FS) Distrust() { fs.tree.Distrust() }

// Node is the encoding of a tree node. Its provider has verified the digest.
type Node = tree.Node

// Restore replaces the state by the one with the given root. fetch is given the digests of further nodes that are needed, and
// returns at least one of the nodes requested so far, each once, in any order. Nodes of the current state are not requested: kept
// is told how many bytes were reused, each time some were. each, unless nil, is given the pairs of the new state as they arrive,
// as Diff would emit them; after an error they are invalid. With CachePages, it must have stored them before the state is
// used. After an error the old state is kept.
func (fs *FS) Restore(root [32]byte, fetch func(more [][32]byte) ([]Node, error), kept func(bytes uint64), each func(key, value []byte) error) error {
	return fs.RestoreSince(nil, root, fetch, kept, each)
}

// RestoreSince is Restore for a caller that has stored an earlier state, whose Root is known: each is given the changes since then.
func (fs *FS) RestoreSince(since *Snapshot, root [32]byte, fetch func(more [][32]byte) ([]Node, error), kept func(bytes uint64), each func(key, value []byte) error) error {
	var stored *tree.Snapshot
	if since != nil {
		stored = since.sealed()
	}
	var tell func(k tree.Key, value []byte) error
	if each != nil {
		var key [tree.KeyLen]byte
		tell = func(k tree.Key, value []byte) error { return each(k.Append(key[:0]), value) }
	}
	old := fs.Snapshot()
	defer old.Release()
	err := fs.tree.RestoreSince(stored, root, fetch, kept, tell)
	if err == nil {
		err = fs.reload()
	}
	if err != nil {
		fs.Rollback(old)
		return fmt.Errorf("fsstate: restore state: %w", err)
	}
	return nil
}

// ResumeRestores makes a Restore go on where failed ones have stopped, also for another state. With CachePages, the pairs that each was
// given must then stay where they are: each only gets pairs that were fetched.
func (fs *FS) ResumeRestores() { fs.tree.ResumeRestores() }

// Load replaces the state by the pairs that Diff emitted, in any order. The caller must compare Root with the expected one before
// using the state. After an error the old state is kept.
func (fs *FS) Load(pairs iter.Seq2[[]byte, []byte]) error {
	return fs.LoadStored(func(func(key, summary []byte) bool) {}, pairs)
}

// LoadStored is Load for a state whose Summaries are known, and all pairs that have none. It must come after CachePages.
func (fs *FS) LoadStored(summaries, pairs iter.Seq2[[]byte, []byte]) error {
	fresh := &FS{tree: fs.tree.Successor(), replicas: fs.replicas}
	for k, summary := range summaries {
		if len(k) != tree.KeyLen {
			return fmt.Errorf("fsstate: load state: key of %d bytes with a summary", len(k))
		}
		if err := fresh.tree.PutSummary(tree.ParseKey(k), summary); err != nil {
			return fmt.Errorf("fsstate: load state: %w", err)
		}
	}
	for k, v := range pairs {
		if len(k) != tree.KeyLen || len(v) > tree.ValueMax {
			return fmt.Errorf("fsstate: load state: key of %d bytes with a value of %d", len(k), len(v))
		}
		fresh.tree.PutStored(tree.ParseKey(k), v)
	}
	if err := fresh.reload(); err != nil {
		return fmt.Errorf("fsstate: load state: %w", err)
	}
	fs.tree, fs.super, fs.stored = fresh.tree, fresh.super, fresh.stored
	fs.forgetLocks()
	return nil
}
