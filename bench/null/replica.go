package main

import (
	"context"
	"errors"
	"time"

	"bfsd/replica"
)

// statusTimeout limits a status request inside the replica.
const statusTimeout = 10 * time.Second

// runReplica runs one replica of a group, like bfsd replica, but with the null service and without NFS. Its only order
// is a line "status".
func runReplica(ctx context.Context, c *console) error {
	var spec memberSpec
	if err := c.next(&spec); err != nil {
		return err
	}
	node, err := openReplica(&spec)
	if err != nil {
		return c.reply(nil, err)
	}
	ctx, stop := context.WithCancel(ctx)
	ended := make(chan error, 1)
	go func() { ended <- node.Run(ctx) }()
	err = serveOrders(c, func(*string) (any, error) {
		asked, cancel := context.WithTimeout(ctx, statusTimeout)
		defer cancel()
		return node.Status(asked)
	})
	stop()
	return errors.Join(err, <-ended)
}

func openReplica(spec *memberSpec) (*replica.Node, error) {
	o, err := spec.open()
	if err != nil {
		return nil, err
	}
	return replica.Open(o)
}
