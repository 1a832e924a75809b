package sizing

import (
	"errors"
	"log/slog"
	"runtime/debug"
	"strings"
	"sync/atomic"
	"testing"
	"testing/fstest"
	"testing/synctest"
	"time"

	"bfsd/replica/config"
)

func TestTheLeastMemoryHighAboveAProcessCounts(t *testing.T) {
	const (
		host    = "25 1 8:1 / / rw - ext4 /dev/sda1 rw\n30 25 0:26 / /sys/fs/cgroup rw shared:4 - cgroup2 none rw\n"
		service = "0::/system.slice/bfsd.service\n"
	)
	for name, c := range map[string]struct {
		groups, mounts string
		high           map[string]string // by directory
		want           uint64
	}{
		"its own":    {service, host, map[string]string{"sys/fs/cgroup/system.slice/bfsd.service": "500", "sys/fs/cgroup/system.slice": "max"}, 500},
		"its slice":  {service, host, map[string]string{"sys/fs/cgroup/system.slice/bfsd.service": "500", "sys/fs/cgroup/system.slice": "400"}, 400},
		"another's":  {service, host, map[string]string{"sys/fs/cgroup/system.slice/bfsd": "1", "sys/fs/cgroup/user.slice": "1"}, unlimited},
		"namespace":  {"0::/\n", host, map[string]string{"sys/fs/cgroup": "300"}, 300},
		"outside it": {"0::/../other\n", host, map[string]string{"sys/fs/cgroup": "300"}, unlimited},
		"a subtree":  {"3:cpu:/\n0::/pod/a\n", `9 1 0:26 /pod /my\040groups rw - cgroup2 none rw`, map[string]string{"my groups/a": "200"}, 200},
		"a neighbor": {"0::/pod2\n", "9 1 0:26 /pod /groups rw - cgroup2 none rw", map[string]string{"groups": "200"}, unlimited},
		"version 1":  {"4:memory:/a\n", host, map[string]string{"sys/fs/cgroup": "300"}, unlimited},
		"no Linux":   {"", "", nil, unlimited},
	} {
		root := fstest.MapFS{"proc/self/cgroup": {Data: []byte(c.groups)}, "proc/self/mountinfo": {Data: []byte(c.mounts)}}
		for dir, limit := range c.high {
			root[dir+"/memory.high"] = &fstest.MapFile{Data: []byte(limit + "\n")}
		}
		if got := cgroupHigh(root); got != c.want {
			t.Errorf("%s: got %d, want %d", name, got, c.want)
		}
	}
}

func TestAServerFollowsItsMemory(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(-1))
	for _, replicas := range []string{"", "4"} {
		t.Setenv(sharedVariable, replicas)
		synctest.Test(t, func(t *testing.T) {
			var memory, pages atomic.Uint64
			machine := func() (uint64, error) {
				if memory.Load() == 0 {
					return 0, errors.New("unknown")
				}
				return memory.Load(), nil
			}
			go followMemory(t.Context(), machine, slog.New(slog.DiscardHandler), pages.Store)
			last := uint64(0)
			for _, now := range []uint64{64 << 30, 4 << 30, 0, 16 << 30} {
				memory.Store(now)
				time.Sleep(memoryLook)
				synctest.Wait()
				if now != 0 {
					last = now
				}
				share := last / max(sharedBy(), 1)
				if limit := uint64(debug.SetMemoryLimit(-1)); limit < share/2 || limit > share || pages.Load() > limit || pages.Load() < limit/8 {
					t.Errorf("of %d MiB, the runtime may take %d, and pages %d", share>>20, limit>>20, pages.Load()>>20)
				}
			}
		})
	}
}

func TestOnlyAUsersLimitIsLeftAlone(t *testing.T) {
	const users = 1 << 50
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(users))
	defer planned.Store(false)
	t.Setenv(sharedVariable, "")
	t.Setenv(memoryVariable, "1024TiB")
	LimitMemory()
	if limit := debug.SetMemoryLimit(-1); limit != users || planned.Load() {
		t.Errorf("the user's limit has become %d, or would", limit)
	}
	t.Setenv(memoryVariable, "")
	for _, variable := range SharedMemory(&config.Cluster{Replicas: make([]config.Replica, 4)}) {
		name, value, _ := strings.Cut(variable, "=")
		t.Setenv(name, value)
	}
	LimitMemory()
	if sharedBy() != 4 || !planned.Load() {
		t.Error("a replica of bfsd up does not follow its share of the memory")
	}
}
