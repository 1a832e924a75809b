package server

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// Not even root can remove the name that /proc has for an open file, so it stands for a read-only one.
func TestAReadOnlyJoinKeyIsReportedAndNotUsedAgain(t *testing.T) {
	simulateChanges(t, nil, func(t *testing.T, c *changer) {
		m := c.newcomer(3)
		m.stop()
		key := must(os.Open(filepath.Join(m.dir, "key")))(t)
		defer key.Close()
		must(0, os.Remove(key.Name()))(t)
		m.keyFile = fmt.Sprint("/proc/self/fd/", key.Fd())
		c.change(4, c.run(c.first, m))
		c.awaitLog(m, "cannot erase a key")
		c.restart(c.first, 3)
		if old := c.statusOf(m).Epoch.OldKeys; !slices.Equal(old, []string{m.keyFile}) {
			t.Errorf("its status names the old keys %q", old)
		}
		c.change(4, c.newcomer(3))
		m.stop()
		c.awaitRetirement(c.run(c.first, m))
	})
}
