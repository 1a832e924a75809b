package netns

import (
	"errors"
	"os"
	"strings"
	"testing"

	"bfsd/internal/test/prereq"
)

func TestBridgedFramesBypassThePacketFilter(t *testing.T) {
	prereq.Kernel(t, Available())
	const setting = "/proc/sys/net/bridge/bridge-nf-call-iptables"
	before, err := os.ReadFile(setting)
	if errors.Is(err, os.ErrNotExist) {
		prereq.Skip(t, "a packet filter for bridges", nil)
	}
	if err != nil {
		t.Fatal(err)
	}
	n, err := New(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()
	var inside []byte
	if err := n.Do(func() (err error) { inside, err = os.ReadFile(setting); return err }); err != nil {
		t.Fatal(err)
	}
	after, err := os.ReadFile(setting)
	if err != nil {
		t.Fatal(err)
	}
	if strings.TrimSpace(string(inside)) != "0" || string(after) != string(before) {
		t.Errorf("the setting is %q in the namespace, want 0; outside it was %q and is %q", inside, before, after)
	}
}
