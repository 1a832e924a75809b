package exports

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"

	"bfsd/fsstate/fsop"
)

// converted returns the entries in one line, and the notes or the error.
func converted(text string) (entries, notes string) {
	policy, told, err := Convert(text, func(host string) ([]net.IPAddr, error) {
		return map[string][]net.IPAddr{"desk": {{IP: net.IPv4(10, 0, 0, 9)}}}[host], nil
	})
	if err != nil {
		return "", err.Error()
	}
	var all []string
	for _, e := range policy.Exports {
		words := append([]string{e.Path}, e.FrontEnds...)
		if e.ReadOnly {
			words = append(words, "ro")
		}
		if e.Squash != "" {
			words = append(words, strings.TrimSuffix(fmt.Sprintf("%s:%d:%d", e.Squash, *e.AnonUID, *e.AnonGID), ":65534:65534"))
		}
		switch {
		case len(e.Machines) == 0 && len(e.FrontEnds) == 0:
			words = append(words, "own host")
		case !slices.Equal(e.Machines, fsop.Everybody()):
			words = append(words, e.Machines...)
		}
		all = append(all, strings.Join(words, " "))
	}
	return strings.Join(all, "; "), strings.Join(told, "\n")
}

func TestTheOptionSecureNeedsNoNote(t *testing.T) {
	if _, notes := converted("/a *(secure)"); strings.Contains(notes, "reserved-ports") {
		t.Errorf("the default has the note %q", notes)
	}
}

func TestEtcExportsAreConvertedWithoutWideningAccess(t *testing.T) {
	for _, c := range [][3]string{
		{"/a", "/a ro root", ""},
		{"/a *(insecure)", "/a ro root", "--no-reserved-ports"},
		{"/a desk (rw)", "/a ro root 10.0.0.9/32; /a root", "a space before"},
		{"/a desk -rw", "/a ro root 10.0.0.9/32; /a root", "every client host"},
		{"/a -rw 10.0.0.1 desk() -no_root_squash fd00::/8", "/a root 10.0.0.1/32 10.0.0.9/32; /a fd00::/8", "present addresses"},
		{"/a *(rw) 10.0.0.1/255.0.0.0 10.1.0.0/16(rw,)\n/a/ desk(rw)", "/a root 10.0.0.9/32; /a ro root 10.0.0.0/8; /a root 10.1.0.0/16; /a root", ""},
		{"\ufeff\"/a b\" desk\\\r\n @g #c \\\r\n/a#\\040 *", "/a b ro root 10.0.0.9/32; /a#  ro root", `line 2, '@g': left out`},
		{"/a *(all_squash,anonuid=-2,anongid=010,fsid=0)", "/a ro all:4294967294:10", "fsid=0"},
		{"/a *(sec=krb5,rw,sec=sys)", "/a root", ""},
		{"/a *(sec=sys,ro,sec=krb5,rw,no_root_squash)", "/a ro root", ""},
		{"/a -sec=sys *(rw)", "/a ro root", ""},
		{"/ *\n/a *(rw,sec=krb5p)", "/ ro root; /a (none)", "line 2"},
		{"/a desk(xprtsec=mtls) 10.0.0.0/8 192.168.0.0/16", "/a ro root 192.168.0.0/16", "could give more to desk"},
		{"/a *(rw,no_root_squash) *.guests desk(rw)", "/a root 10.0.0.9/32; /a ro root", "limited to"},
		{"/a gone(all_squash) 10.0.0.0/8", "/a (none)", "no address"},
		{"/a gss/krb5 *(rw)", "/a root", "Kerberos"},
		{"/a 127.0.0.1(rw) 10.0.0.0/255.0.255.0", "/a (none)", "every gateway"},
		{"\n/a *(r0)", "", "line 2: unknown option r0"},
		{"/a *(rw, all_squash)", "", "not a client"},
		{"/a desk /b *", "", "not a client"},
		{"# old\r/b *", "", "carriage return"},
		{"\"/a *", "", "stray quote"},
		{"a *", "", "absolute"},
		{"# nothing", "", "exports nothing"},
		{strings.Repeat("/a desk desk(rw)\n", 33), "", "64 at most"},
	} {
		if entries, notes := converted(c[0]); entries != c[1] || !strings.Contains(notes, c[2]) {
			t.Errorf("%q gives %q, want %q and the note %q in:\n%s", c[0], entries, c[1], c[2], notes)
		}
	}
}
