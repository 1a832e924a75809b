package exports

import (
	"net"
	"strings"
	"testing"
)

// On Debian and Ubuntu a machine's own name has the address 127.0.1.1. The old server knows desk as 10.0.0.9.
func TestAHostThatResolvesToLoopbackStillLimitsItsNetwork(t *testing.T) {
	policy, notes, err := Convert("/home desk(ro) 10.0.0.0/24(rw,no_root_squash)", func(string) ([]net.IPAddr, error) {
		return []net.IPAddr{{IP: net.IPv4(127, 0, 1, 1)}}, nil
	})
	if err != nil {
		t.Error(err)
	} else if !policy.Exports[0].ReadOnly {
		t.Errorf("desk may now write as root: %+v\n%s", policy.Exports, strings.Join(notes, "\n"))
	}
}

// With Linux's server, the clients of /home still use /home/media.
func TestAnExportInsideAnotherKeepsOrNamesTheOuterClients(t *testing.T) {
	entries, notes := converted("/home 10.0.0.0/24(rw)\n/home/media 10.0.7.7(ro)")
	if !strings.Contains(entries, "/home/media root 10.0.0.0/24") && !strings.Contains(notes, "line 2") {
		t.Errorf("10.0.0.0/24 loses /home/media without a note: %s\n%s", entries, notes)
	}
}
