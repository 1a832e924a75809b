package server_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"bfsd/internal/test/tier"
)

// Not even root can remove the name that /proc has for an open file, so it stands for a read-only one.
func TestAReadOnlyJoinKeyIsReportedAndNotUsedAgain(t *testing.T) {
	tier.Long(t)
	simulateChanges(t, nil, func(t *testing.T, s *site) {
		m := s.newcomer(3)
		s.Must(m.Stop())
		key := must(os.Open(filepath.Join(m.Dir, "key")))(t)
		defer key.Close()
		must(0, os.Remove(key.Name()))(t)
		m.KeyFile = fmt.Sprint("/proc/self/fd/", key.Fd())
		s.change(4, s.run(s.Cluster, m))
		m.AwaitLog("cannot erase a key")
		s.restart(s.Cluster, 3)
		if old := m.Published().Epoch.OldKeys; !slices.Equal(old, []string{m.KeyFile}) {
			t.Errorf("its status names the old keys %q", old)
		}
		s.change(4, s.newcomer(3))
		s.Must(m.Stop())
		s.awaitRetirement(s.run(s.Cluster, m))
	})
}
