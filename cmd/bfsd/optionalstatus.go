package main

import (
	"context"
	"fmt"
	"os"

	"github.com/alecthomas/kong"

	"bfsd/internal/listen"
)

// statusOptionalEnv is set to 1 by the gateway's unit. An upgrade brings that unit's --status to
// machines on which another program may have the port, and their mounts must go on. It is no flag,
// because the unit must also start the earlier release, for those who go back.
const statusOptionalEnv = "BFSD_STATUS_OPTIONAL"

// AfterApply is called by kong. It drops an optional status address that cannot be opened.
func (c *gatewayCmd) AfterApply(k *kong.Context) error {
	if c.Status == "" || os.Getenv(statusOptionalEnv) != "1" {
		return nil
	}
	l, err := listen.TCP(context.Background(), "the status page (--status)", c.Status)
	if err != nil {
		fmt.Fprintf(k.Stderr, "bfsd gateway: serving files without status page and metrics: %v\n", err)
		c.Status = ""
		return nil
	}
	return l.Close()
}
