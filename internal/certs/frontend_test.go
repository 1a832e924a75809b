package certs

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"bfsd/internal/test/kit"
	"bfsd/internal/test/testcert"
	"bfsd/replica/auth"
)

func TestAFrontEndKeepsItsNamesAndAuthorities(t *testing.T) {
	dir, store, other := t.TempDir(), Store(t.TempDir()), testcert.Authority(t)
	a, err := store.Open(auth.Identity{}, nil)
	kit.Must(t, err)
	trusted := filepath.Join(dir, AuthorityFile)
	enable := func(host string, reset bool, want string) {
		t.Helper()
		issued, err := a.FrontEnd(Request{Dir: dir, Name: "hub", Hosts: []string{host}, Machines: []string{"laptop"}, Reset: reset})
		got := fmt.Sprint(err)
		if err == nil {
			authorities, _ := Read(trusted)
			got = fmt.Sprint(issued.Hosts, len(authorities), issued.Foreign)
		}
		if !strings.Contains(got, want) {
			t.Errorf("hosts, authorities and foreign machines: %s, want %s", got, want)
		}
	}
	enable("10.0.0.5", false, "[10.0.0.5] 1 []")
	kit.Write(t, trusted, kit.Read(t, trusted)+other.PEM(), 0o644)
	kit.Must(t, store.Keep(Machines, "laptop", other.Issue(t, "laptop", time.Hour).Certificate))
	enable("a", false, "[a 10.0.0.5] 2 []")
	enable("a", false, "[a 10.0.0.5] 2 []")
	kit.Must(t, os.RemoveAll(dir)) // moved to the hub's machine
	enable("b", false, "[b a 10.0.0.5] 0 [laptop]")
	kit.Write(t, trusted, other.PEM()+other.PEM()[:200], 0o644)
	enable("c", false, "correct the file")
	other.Issue(t, "hub", time.Hour).Write(t, filepath.Join(dir, "tls"))
	enable("c", false, "from another authority")
	enable("c", true, "[c] 1 []")
}
