package nfs4

import "bfsd/nfs/rpc"

// Intent is what a call is about to do, as far as that matters before it is served.
type Intent struct {
	Removes string // the name that it removes; "": it removes none
	Looks   bool   // it looks at names or attributes
	Reply   int    // about how long its reply can be, beside a few kilobytes
}

// bulkCall is the length in bytes above which a call has much data of its own. Its reply is no longer than that: the server reserves memory
// for one of the two.
const bulkCall = 16 << 10

// IntentOf looks at a call's operations. Which names it uses is said by the first one after SEQUENCE and PUTFH, as all clients send them.
func IntentOf(call *rpc.Call) Intent { return decoded(call).intent }

// Prepare is IntentOf, and leaves the decoded operations in the call, so that IntentOf and
// Server.Serve do not decode them again. Afterwards its Args and Cred must not change, and only
// one copy of it may be served.
func Prepare(call *rpc.Call) Intent {
	c := decoded(call)
	call.Decoded = c
	return c.intent
}
