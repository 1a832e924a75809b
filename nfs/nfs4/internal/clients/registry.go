// Package clients holds what a front end knows of the clients of NFS version 4: their sessions,
// their opens, and a cache of their locks. It knows no XDR. Package nfs4 explains the design.
//
// The methods of Call are the transitions; start with Call.Sequence and Call.Open. One mutex guards
// all records. Transitions and goroutines take it once, at their start, and unexported functions
// rely on it. It is released only in Registry.unlocked, to wait or to call out of the package, so
// any record may change during a call of the file system.
package clients

import (
	"context"
	"encoding/binary"
	"hash/crc32"
	"math/rand/v2"
	"sync"
	"sync/atomic"

	"bfsd/fsstate/fsop"
	"bfsd/nfs/rpc"
)

// Config is what a Registry needs of its server. The functions run without the mutex.
type Config struct {
	Front       string // as in nfs4.Config
	Clock       Clock  // may be nil
	CheckLeases func(ctx context.Context)
	// Ask runs an operation that may be repeated, with the rights of a call. The result is never nil.
	Ask func(ctx context.Context, call *rpc.Call, args fsop.Args) (fsop.Result, Status)
	// Notify sends a notice, and reports whether the client has used up its sequence number, and
	// whether to try again.
	Notify func(Notice) (taken, again bool)
}

// Registry holds the clients of a front end, which may lose all of it. It has at most clientsMax
// clients and sessionsMax sessions, and the client of each session is in byLife.
type Registry struct {
	cfg   Config
	life  [4]byte // of this process: begins the stateids that it gives
	front front
	first uint16 // the number before that of the first session: random

	ctx  context.Context // ends with Close
	stop context.CancelFunc

	mu       sync.Mutex
	made     int    // sessions
	takenUp  uint32 // sessions of other processes
	attempt  uint8  // of the last client to introduce itself
	byLife   map[clientLife]*client
	sessions map[SessionID]*session
	opens    opens
	covers   map[uint64][]*cover // by inode
	waiters  waiters
	kept     int // bytes of the replies that all sessions keep
}

// front is a checksum of a front end's name.
type front [2]byte

// Each half of Registry.life tells a server from the one before it. It begins at random, and counts
// the servers of one process.
var (
	firstLife = rand.Uint32()
	lives     atomic.Uint32
)

// New returns a registry without clients.
func New(cfg Config) *Registry {
	r := &Registry{
		cfg: cfg, first: uint16(rand.Uint32()),
		byLife: make(map[clientLife]*client), sessions: make(map[SessionID]*session),
		opens:   opens{byFile: make(map[uint64][]*openFile), turns: make(map[uint64]chan struct{})},
		waiters: waiters{all: make(map[waiterKey]*waiter), look: make(chan struct{}, 1)},
		covers:  make(map[uint64][]*cover),
	}
	r.ctx, r.stop = context.WithCancel(context.Background())
	binary.BigEndian.PutUint32(r.life[:], firstLife+lives.Add(1<<16|1))
	binary.BigEndian.PutUint16(r.front[:], uint16(crc32.ChecksumIEEE([]byte(cfg.Front))))
	return r
}

// Close ends the work in the background. Covers then stay in the table.
func (r *Registry) Close() { r.stop() }

// unlocked releases the mutex while something blocks.
func (r *Registry) unlocked(block func()) {
	r.mu.Unlock()
	defer r.mu.Lock()
	block()
}

// ask is Config.Ask.
func ask[R fsop.Result](ctx context.Context, r *Registry, call *rpc.Call, args fsop.Args) (_ R, result Status) {
	var res fsop.Result
	r.unlocked(func() { res, result = r.cfg.Ask(ctx, call, args) })
	return res.(R), result
}
