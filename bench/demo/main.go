// Command demo is make demo. It writes to a temporary cluster while the primary is killed, a
// replica lies, and all processes are killed at once. It fails unless it can read back every
// acknowledged file after each fault, and unless root then fails to remove a sealed file. Start
// reading at acts.go.
package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/alecthomas/kong"
)

func main() {
	var flags struct {
		Bfsd string `required:"" type:"existingfile" placeholder:"FILE" help:"A bfsd built with -tags byzantine."`
	}
	kong.Parse(&flags, kong.Name("demo"), kong.Description("Show that a temporary cluster survives three faults, and keeps a sealed file."))

	// A closed terminal or pager must not leave the cluster's files behind either.
	signal.Ignore(syscall.SIGPIPE)
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	err := run(ctx, flags.Bfsd, os.Stdout)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "\ndemo:", err)
		os.Exit(1)
	}
}
