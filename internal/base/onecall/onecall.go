// Package onecall marks the operations that belong to one call of a user, such as a COMPOUND of NFS 4.
// Its reads need only show what was confirmed before the call began, so a cache can check that once for all.
package onecall

import (
	"context"
	"sync/atomic"
)

// Note is what a backend remembers from one operation of a call to the next. It begins as 0.
type Note = atomic.Uint64

// call is a context with a Note, in one allocation.
type call struct {
	context.Context
	note Note
}

type noteKey struct{}

// Begin returns the context of a new call.
func Begin(ctx context.Context) context.Context { return &call{Context: ctx} }

func (c *call) Value(key any) any {
	if key == (noteKey{}) {
		return &c.note
	}
	return c.Context.Value(key)
}

// NoteOf returns the Note of the call to which a context belongs; nil if the operation is a call by itself.
func NoteOf(ctx context.Context) *Note {
	note, _ := ctx.Value(noteKey{}).(*Note)
	return note
}
