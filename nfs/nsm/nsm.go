// Package nsm implements the network status monitor protocol, program 100024 version 1 (X/Open, "Protocols for Interworking:
// XNFS", chapter 11), by which a restarted machine notifies the servers that held its locks. A file server needs one procedure,
// SM_NOTIFY. The others serve a lock manager on the same machine; [NewProgram] refuses to monitor for them, which is the task of
// the machine's own statd.
//
// Start with NewProgram.
package nsm

import (
	"context"

	"bfsd/nfs/rpc"
	"bfsd/nfs/xdr"
)

// The RPC program and its version.
const (
	Program = 100024
	Version = 1
)

// Proc is a procedure number (XNFS §11.2).
type Proc uint32

// The procedures.
const (
	ProcNull Proc = iota
	ProcStat
	ProcMon
	ProcUnmon
	ProcUnmonAll
	ProcSimuCrash
	ProcNotify
)

// Sizes in bytes: SM_MAXSTRLEN, and the private data of SM_MON.
const (
	nameMax = 1024
	privLen = 16
)

// statFail refuses a request for monitoring (sm_res).
const statFail = 1

// StatRes is sm_stat_res, the result of SM_STAT: whether the machine would monitor another, and its own state number.
type StatRes struct {
	Result uint32
	State  uint32
}

// Encode appends the result.
func (r *StatRes) Encode(e *xdr.Encoder) {
	e.Uint32(r.Result)
	e.Uint32(r.State)
}

// Decode reads the result.
func (r *StatRes) Decode(d *xdr.Decoder) { *r = StatRes{d.Uint32(), d.Uint32()} }

// StatChange is stat_chge, the argument of SM_NOTIFY: a machine has restarted and has a new state number. State numbers grow and
// wrap around; odd ones mean that the machine is up.
type StatChange struct {
	Name  string
	State uint32
}

// Encode appends the argument.
func (c *StatChange) Encode(e *xdr.Encoder) {
	e.String(c.Name)
	e.Uint32(c.State)
}

// Decode reads the argument.
func (c *StatChange) Decode(d *xdr.Decoder) { *c = StatChange{d.String(nameMax), d.Uint32()} }

// skipMyID skips my_id: a lock manager, and the program, version and procedure that notify it.
func skipMyID(d *xdr.Decoder) {
	d.String(nameMax)
	d.Fixed(3 * 4)
}

// NewProgram returns the service. notify is called when a machine reports a restart; if it fails, the call gets no reply, so that
// the machine repeats it. state is this server's state number.
func NewProgram(state uint32, notify func(ctx context.Context, call *rpc.Call, change StatChange) error) rpc.Program {
	s := server{state: state, notify: notify}
	return rpc.Program{Number: Program, Low: Version, High: Version, Serve: s.serve, Datagrams: true}
}

type server struct {
	state  uint32
	notify func(ctx context.Context, call *rpc.Call, change StatChange) error
}

func (s server) serve(ctx context.Context, call *rpc.Call, reply *xdr.Encoder) rpc.Outcome {
	d := xdr.NewDecoder(call.Args)
	switch Proc(call.Proc) {
	case ProcNull, ProcSimuCrash: // SM_SIMU_CRASH is ignored: others must not declare this server crashed
	case ProcStat:
		d.String(nameMax)
		(&StatRes{statFail, s.state}).Encode(reply)
	case ProcMon:
		d.String(nameMax)
		skipMyID(d)
		d.Fixed(privLen)
		(&StatRes{statFail, s.state}).Encode(reply)
	case ProcUnmon:
		d.String(nameMax)
		skipMyID(d)
		reply.Uint32(s.state)
	case ProcUnmonAll:
		skipMyID(d)
		reply.Uint32(s.state)
	case ProcNotify:
		var c StatChange
		c.Decode(d)
		if d.Finish() == nil && s.notify(ctx, call, c) != nil {
			return rpc.Drop
		}
	default:
		return rpc.ProcUnavail
	}
	if d.Finish() != nil {
		return rpc.GarbageArgs
	}
	return rpc.Success
}
