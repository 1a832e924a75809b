package e2e

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"bfsd/internal/test/harness"
	"bfsd/internal/test/tier"
)

type duRow struct {
	UID   uint32
	Files uint64
	Live  uint64 `json:"live_bytes"`
	Held  uint64 `json:"snapshot_bytes"`
}

type duReport struct {
	Total duRow
	Rows  []duRow
}

// decode reads a command's JSON, without the warnings about a liar.
func (c *cluster) decode(command string, into any) {
	c.T.Helper()
	out, err := c.Command(c.T.Context(), append(strings.Fields(command), "--json", "--config", c.config())...).Output()
	c.must(err)
	c.must(json.Unmarshal(out, into))
}

// duEqualsStatusAndQuotas needs a quiet cluster.
func (c *cluster) duEqualsStatusAndQuotas() {
	c.T.Helper()
	var du duReport
	var quotas struct {
		Users []struct{ UID, Files, Bytes uint64 }
	}
	c.decode("du --by user", &du)
	c.decode("quota show", &quotas)
	got, want := map[uint64][2]uint64{}, map[uint64][2]uint64{}
	for _, u := range du.Rows {
		got[uint64(u.UID)] = [2]uint64{u.Files, u.Live}
	}
	for _, u := range quotas.Users {
		want[u.UID] = [2]uint64{u.Files, u.Bytes}
	}
	if !maps.Equal(got, want) {
		c.T.Errorf("du gives the users %v, and quota show %v", got, want)
	}
	sum := du.Total
	c.await(fmt.Sprintf("a status with %+v", sum), func(all []harness.Replica) bool {
		return !slices.ContainsFunc(all, func(r harness.Replica) bool {
			return r.Files == nil || r.Files.Files != sum.Files || r.Files.Bytes != sum.Live+sum.Held || r.Files.SnapshotBytes != sum.Held
		})
	})
}

// While a replica lies, a job that stays within its quota fills the file system through snapshots.
// Later another user takes all files, and removes them again.
func TestDuNamesWhatFillsTheCluster(t *testing.T) {
	tier.Long(t)
	takeTurn(t)
	s := harness.NewSite(t)
	s.Build.Tag, s.Env = "byzantine", []string{"BFSD_BYZANTINE=2=lie"}
	c := newCluster(s).init("--max-bytes", "8MiB", "--max-files", "50").start()
	c.bfsd("snapshot schedule --off")
	guest := c.Guest()
	mnt := c.Mount(guest, harness.Port)
	as := func(user int, script string) string {
		return harness.RunScript(t, guest, fmt.Sprintf("cd %s; setpriv --reuid %d --regid 100 --clear-groups sh -euc '%s'", mnt, user, script))
	}
	advises := func(words ...string) {
		t.Helper()
		c.duEqualsStatusAndQuotas()
		for _, command := range []string{"status", "doctor"} {
			out, _ := c.Command(t.Context(), command, "--timeout", "1m", "--config", c.config()).CombinedOutput() // they warn
			says(t, string(out), words...)
		}
	}
	as(0, "install -d -o 1000 job; install -d -o 1001 anna")
	rowOf(t, c.bfsd("du --by user"), "1 0 bytes 0 bytes 1001$") // it needs no quota
	says(t, c.exits(1, "du", mnt), "no such directory")

	c.bfsd("quota set --user 1000 --max-bytes 1200KiB")
	for hour := range 7 {
		as(1000, "rm -rf job/run; mkdir job/run; head -c 1M /dev/urandom >job/run/state")
		c.bfsd(fmt.Sprint("snapshot create h", hour))
	}
	says(t, as(1001, "! dd if=/dev/zero of=anna/talk bs=1M count=1 conv=fsync 2>&1"), "No space left")
	advises("bfsd du")
	rowOf(t, c.bfsd("du --depth 2"), `/job\n2 1.0 MiB 6.0 MiB /job/run\n.* /anna$`)
	rowOf(t, c.bfsd("du --by user"), `USER\n3 1.0 MiB 6.0 MiB 1000$`)

	c.bfsd("snapshot delete --all --yes")
	says(t, as(1001, "cd anna; rm talk; ! touch $(seq 50) 2>&1"), "No space left")
	advises("bfsd du --sort=files", "bfsd resize --max-files")
	rowOf(t, c.bfsd("du --sort files"), ` /\n46 .* /anna$`)
	c.bfsd("resize --max-files 100")
	as(1001, "echo more >anna/more; rm anna/*")
	rowOf(t, c.bfsd("du /anna"), "1 0 bytes 0 bytes /anna$")
	c.duEqualsStatusAndQuotas()
}
