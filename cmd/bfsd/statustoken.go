package main

import (
	"fmt"

	"bfsd/internal/server/statuspage"
	"bfsd/replica/config"
)

// printToken asks no replica, so Prometheus can be set up before the cluster runs.
func (c statusCmd) printToken(p *process) error {
	cluster, err := config.Load(c.Config)
	if err != nil {
		return err
	}
	token := statuspage.Token(cluster)
	if c.JSON {
		return p.printJSON(map[string]string{"token": token})
	}
	_, err = fmt.Fprintln(p.stdout, token)
	return err
}
