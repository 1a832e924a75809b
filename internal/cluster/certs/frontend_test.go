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
	enable("10.0.0.5", true, "[10.0.0.5] 1 []")
	kit.Write(t, trusted, kit.Read(t, trusted)+other.PEM(), 0o644)
	kit.Must(t, store.Keep(Machines, "laptop", other.Issue(t, "laptop", time.Hour).Certificate))
	enable("a", false, "[a 10.0.0.5] 2 []")
	enable("a", false, "[a 10.0.0.5] 2 []")
	kit.Must(t, os.RemoveAll(dir)) // moved to the hub's machine
	enable("b", false, "[b a 10.0.0.5] 0 [laptop]")
	kit.Write(t, trusted, other.PEM()+other.PEM()[:200], 0o644)
	enable("c", false, "correct the file")
	other.Issue(t, "hub", time.Hour).Write(t, filepath.Join(dir, "tls"))
	enable("c", false, "from another CA")
	enable("c", true, "[c] 1 []")
}

// The new ca.crt replaces the one on the front end's machine, which may have more authorities.
func TestAnOutdatedCopyDropsNoAuthority(t *testing.T) {
	other, third := testcert.Authority(t), testcert.Authority(t)
	for _, tc := range []struct {
		name             string
		recorded, copied bool // the store knows the machine; the directory has a ca.crt
		added, want      string
	}{
		{"a store from before the admission", false, false, "", "0 [laptop]"},
		{"that store, and a copy of ca.crt", false, true, "", "1 [laptop]"},
		{"a ca.crt from before the second authority", true, true, "", "lacks the CA of laptop"},
		{"a ca.crt with what may be the machine's root", true, true, third.PEM(), "2 [laptop]"},
		{"a complete ca.crt", true, true, other.PEM(), "2 []"},
	} {
		dir, store := t.TempDir(), Store(t.TempDir())
		a, err := store.Open(auth.Identity{}, nil)
		kit.Must(t, err)
		trusted := filepath.Join(dir, AuthorityFile)
		if tc.recorded {
			kit.Must(t, store.Keep(Machines, "laptop", other.Issue(t, "laptop", time.Hour).Certificate))
		}
		if tc.copied {
			kit.Write(t, trusted, string(encode(a.cert))+tc.added, 0o644)
		}
		issued, err := a.FrontEnd(Request{Dir: dir, Name: "hub", Hosts: []string{"a"}, Machines: []string{"laptop"}})
		got := fmt.Sprint(err)
		if err == nil {
			authorities, _ := Read(trusted)
			got = fmt.Sprint(len(authorities), issued.Foreign)
		}
		if !strings.Contains(got, tc.want) {
			t.Errorf("%s: authorities and foreign machines: %s, want %s", tc.name, got, tc.want)
		}
	}
}
