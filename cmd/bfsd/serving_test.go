package main

import (
	"os"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"bfsd/internal/cluster/certs"
	"bfsd/internal/server"
	"bfsd/internal/test/kit"
)

func TestReservedPortsAreRequiredUnlessLifted(t *testing.T) {
	for _, c := range []struct {
		env     string
		args    []string
		anyPort bool
	}{
		{},
		{args: []string{"--reserved-ports"}},
		{args: []string{"--no-reserved-ports"}, anyPort: true},
		{args: []string{"--reserved-ports=false"}, anyPort: true}, // as bfsd up tells its children
		{env: "0", anyPort: true},
		{env: "0", args: []string{"--reserved-ports"}},
		{env: "1"},
		{env: "1", args: []string{"--no-reserved-ports"}, anyPort: true},
	} {
		t.Setenv("BFSD_RESERVED_PORTS", c.env)
		if c.env == "" {
			kit.Must(t, os.Unsetenv("BFSD_RESERVED_PORTS"))
		}
		var flags frontendFlags
		_, err := kong.Must(&flags).Parse(c.args)
		kit.Must(t, err)
		if got := flags.frontend().Callers.AnyPort; got != c.anyPort {
			t.Errorf("%+v: any port is accepted: %t", c, got)
		}
	}
}

func TestEveryPrintedMountHasNosuidAndNodev(t *testing.T) {
	for _, flags := range []frontendFlags{
		{Rpcbind: server.RpcbindOff},
		{Rpcbind: server.RpcbindOff, Frontend: server.FrontendLibrary},
		{Rpcbind: "serve"},
		{TLS: certs.Required},
	} {
		for _, standard := range []bool{false, true} {
			if command := flags.mountCommand("192.0.2.1:12049", standard); !strings.Contains(command, "nosuid,nodev ") {
				t.Errorf("%+v prints %s", flags, command)
			}
		}
	}
}
