package operator

import (
	"crypto/rand"
	"fmt"

	"bfsd/fsstate/fsop"
)

// HasComputableHandles reports whether the cluster needs RenewHandles.
func (o *Operator) HasComputableHandles() (bool, error) {
	r, err := invoke[*fsop.CheckHandlesResult](o, &fsop.CheckHandles{})
	if err != nil {
		return false, err
	}
	return r.Computable, o.renewalError(r.Status)
}

// RenewHandles gives all files other handles, unless that has happened before. Clients must have
// unmounted.
func (o *Operator) RenewHandles() error {
	key := make([]byte, len(fsop.Seed{}))
	rand.Read(key)
	command := fsop.AppendValue(nil, &fsop.RenewalCommand{Key: key})
	r, err := invoke[*fsop.RenewHandlesResult](o, &fsop.RenewHandles{Command: command, Signature: o.sign(fsop.RenewalCommandDomain, command)})
	if err != nil {
		return err
	}
	return o.renewalError(r.Status)
}

func (o *Operator) renewalError(s fsop.Status) error {
	switch s {
	case fsop.OK, fsop.ENOTSYNC: // another operator was first
		return nil
	case fsop.EPERM:
		return o.notAnOperator()
	default:
		return fmt.Errorf("the replicas refused the command with status %d", s)
	}
}
