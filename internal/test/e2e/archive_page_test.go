package e2e

import (
	"regexp"
	"strings"
	"testing"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/kernelclient"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
)

var (
	fencedBlock = regexp.MustCompile("(?s)```(\\w+)\n(.*?)```")
	printedTime = regexp.MustCompile(`(\d{4}-\d\d-\d\d \d\d:\d\d:\d\d|YYYY-MM-DD hh:mm:ss) UTC`)
)

// archivist types on a machine that runs bfsd up, and has mounted it.
type archivist struct {
	t     *testing.T
	guest *kernelclient.Guest
}

// The sh blocks must succeed, the console blocks must print what they show, and a text block is a
// line of the gateway's log.
func TestThePageOnArchivesEndsInARefusal(t *testing.T) {
	tier.Long(t)
	takeTurn(t)
	guest, binary := machineOf(t, harness.NewSite(t), kernelclient.UML)
	if err := guest.Prefer(); err != nil {
		t.Logf("a busy host may fail this test: %v", err)
	}
	a := archivist{t, guest}
	a.sh("mkdir bin bfsd; ln -s " + binary + " bin/bfsd\n" + inBackground("bfsd up") + "mount -t nfs -o nosuid,nodev 127.0.0.1:/ /mnt/bfsd")

	for _, block := range fencedBlock.FindAllStringSubmatch(kit.Read(t, "../../../docs/archive.md"), -1) {
		switch language, text := block[1], block[2]; language {
		case "sh":
			a.sh(text)
		case "console":
			a.converse(text)
		case "text":
			a.awaitLogged(text)
		default:
			t.Fatalf("the test cannot type a block of %s", language)
		}
	}

	// The page promises these in words.
	a.sh(`bfsd export-policy show >policy.toml; sed -i '/^ *seal_after =/d; /^ *keep =/d' policy.toml`)
	says(t, a.sh("! bfsd export-policy set --force policy.toml 2>&1"), "--propose FILE")
	says(t, a.sh("! rm -f /mnt/bfsd/records/contract 2>&1"), "Operation not permitted")
	a.converse("$ echo x >>/mnt/bfsd/records/contract\n$ cat /mnt/bfsd/records/contract\ngenuine\n")
	a.sh("umount /mnt/bfsd")
}

func (a archivist) sh(script string) string {
	a.t.Helper()
	return harness.RunScript(a.t, a.guest, "export PATH=/mnt/bin:$PATH LC_ALL=C TZ=UTC; cd /mnt\n"+script)
}

func (a archivist) converse(block string) {
	a.t.Helper()
	for _, exchange := range strings.Split("\n"+block, "\n$ ")[1:] {
		command, want, _ := strings.Cut(exchange, "\n")
		got := a.sh("{ " + command + "; } 2>&1 || true")
		if timeless(got) != timeless(want) {
			a.t.Errorf("%s prints\n%s\nbut the page shows\n%s", command, got, want)
		}
	}
}

// awaitLogged waits, because a gateway explains a refusal after it has answered.
func (a archivist) awaitLogged(line string) {
	log := ""
	harness.Await(a.t, "a refusal in the gateway's log", func() bool {
		log = a.sh("cat bfsd-data/gateway-100/log")
		return strings.Contains(log, "reason=sealed")
	}, func() string { return log })
	says(a.t, timeless(log), timeless(line))
}

func timeless(text string) string {
	return printedTime.ReplaceAllString(strings.TrimSpace(text), "TIME")
}
