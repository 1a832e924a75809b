// Package snapshots compares users' snapshots, and says what deleting them would free. The replicas answer in bounded parts and by inode
// number, and this package puts the parts together. It does not know how it reaches them. Start reading at diff.go or weights.go.
package snapshots

import (
	"errors"
	"fmt"

	"bfsd/fsstate"
)

// Ask answers a read-only operation.
type Ask func(fsstate.Args) (fsstate.Result, error)

// Of returns the Ask of a frozen state.
func Of(state *fsstate.Snapshot) Ask {
	return func(args fsstate.Args) (fsstate.Result, error) {
		encoded, _ := state.Query(fsstate.EncodeOp(&fsstate.Op{Args: args}))
		return fsstate.DecodeResult(args.Kind(), encoded)
	}
}

var (
	// ErrOldRules reports a cluster that does not know these operations yet.
	ErrOldRules = errors.New("not all replicas run release 0.4 yet, which this command needs: upgrade the others first; bfsd status shows their versions")
	errGone     = errors.New("the file is gone")
)

func ask[R fsstate.Result](with Ask, args fsstate.Args) (r R, err error) {
	result, err := with(args)
	if err != nil {
		return r, err
	}
	switch s := result.Code(); s {
	case fsstate.OK:
		return result.(R), nil
	case fsstate.EBADOP:
		return r, ErrOldRules
	case fsstate.ESTALE:
		return r, errGone
	case fsstate.ENOENT:
		return r, errors.New("a snapshot was deleted meanwhile: bfsd snapshot list shows those that are left")
	case fsstate.EPERM, fsstate.EACCES:
		return r, errors.New("the replicas tell that only to an operator: give an operator's key")
	default:
		return r, fmt.Errorf("the replicas refused %v with status %d", args.Kind(), s)
	}
}
