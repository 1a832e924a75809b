package e2e

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"bfsd/fsstate"
	"bfsd/fsstate/fsop"
	"bfsd/internal/cluster/clusterdir"
	"bfsd/internal/server/fsservice"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
	"bfsd/replica"
	"bfsd/replica/config"
)

// fillAuditLog lets three gateways write old files, and make and remove others, until the records of
// the old files' making have been dropped. So a search must ask for their names.
func (c *cluster) fillAuditLog(fs *fsstate.FS, dirs int) {
	now, via := fsop.Time(time.Now().UnixNano())-fsop.Day, fsop.FirstGateway
	do := func(args fsop.Args) (made fsop.Handle) {
		now += fsop.Second / 100
		r, _ := fs.Invoke(via, &fsop.Op{Machine: "127.0.0.1", Args: args}, now)
		if r.Code() != fsop.OK {
			c.T.Fatalf("%v: status %d", args.Kind(), r.Code())
		}
		if created, ok := r.(*fsop.CreateResult); ok {
			made = created.Object
		}
		return made
	}
	own := func(args fsop.Args) fsop.Result { return fs.Apply(&fsop.Op{Args: args}, now) }
	var user fsop.Handle
	var places, files []fsop.Handle
	home := do(&fsop.Mkdir{Dir: own(&fsop.Resolve{}).(*fsop.LookupResult).Object, Name: "home"})
	for d := range dirs {
		if d%100 == 0 {
			user = do(&fsop.Mkdir{Dir: home, Name: fmt.Sprint("user", d/100)})
		}
		places = append(places, do(&fsop.Mkdir{Dir: user, Name: fmt.Sprint("project", d%100)}))
		for f := range 20 {
			files = append(files, do(&fsop.Create{Dir: places[d], Name: fmt.Sprint("chapter", f)}))
		}
	}
	for i, made := 0, now; i%1000 > 0 || own(&fsop.GetAuditLog{}).(*fsop.GetAuditLogResult).Sources[0].DroppedUntil <= made; i++ {
		via = fsop.FirstGateway + fsop.FrontEnd(i%3)
		dir, name := places[i*7919%dirs], fmt.Sprint("draft", i)
		do(&fsop.Write{Object: files[i*7919%len(files)], Data: []byte("text")})
		do(&fsop.Write{Object: do(&fsop.Create{Dir: dir, Name: name}), Data: []byte("text")})
		do(&fsop.Remove{Dir: dir, Name: name})
	}
}

// startWithFullAuditLog starts a cluster whose audit log has so many MiB.
func startWithFullAuditLog(t testing.TB, auditLogMiB int) *cluster {
	size := uint64(auditLogMiB) * 64 << 20 // the audit log gets a 64th
	return startFilled(t, size, func(c *cluster, fs *fsstate.FS) { c.fillAuditLog(fs, max(100, 5000*auditLogMiB/64)) })
}

// startFilled starts a cluster that begins with a state, as with a backup, because the calls would
// take hours.
func startFilled(t testing.TB, size uint64, fill func(*cluster, *fsstate.FS)) *cluster {
	c := newCluster(harness.NewSite(t))
	plan := clusterdir.Plan{Hosts: slices.Repeat([]string{"127.0.0.1"}, 4), Port: 13000, Gateways: []string{"a", "b", "c"}, Backups: []string{"backup"}, Operators: []string{"operator"}, Durability: "disk"}
	options := plan.Options(config.DefaultLimits())
	options.Limits.MaxBytes = size
	file, ids, err := config.Generate(options)
	c.must(err)
	fs := fsstate.New(fsservice.FirstConfig(file))
	fill(c, fs)
	state := fsservice.New(fs, 0).Snapshot()
	at := replica.GenesisRef(file, state.Root())
	file.Genesis = &config.Genesis{Sequence: uint64(at.Seq), Root: config.Root(at.Root)}
	proof, err := replica.SignGenesis(file, ids, at)
	c.must(err)
	c.must(clusterdir.Write(c.dir, file, ids, nil, func() error {
		f, err := os.Create(filepath.Join(c.dir, "genesis"))
		c.must(err)
		return errors.Join(replica.WriteGenesis(f, proof, state), f.Close())
	}))
	debug.FreeOSMemory()
	c.start()
	c.must(os.Remove(filepath.Join(c.dir, "genesis")))
	return c
}

// emptyCaches restarts each replica.
func (c *cluster) emptyCaches() {
	for id := range 4 {
		c.restartAs(c.program, id)
		c.wait()
	}
}

var auditLogSearches = []struct{ name, command string }{
	{"file", "audit log /home/user0/project7/chapter0"},
	{"tree", "audit log /home/user0"},
	{"summary", "audit log --summary"},
	{"gateway", "audit log --front-end b"},
	{"all", "audit log"},
}

// searchAuditLog runs a search that must succeed, and print more than a heading.
func (c *cluster) searchAuditLog(command string) (lines int) {
	c.T.Helper()
	script := fmt.Sprintf("%s %s --config %s | wc -l", c.program, command, c.config())
	out := kit.Output(c.T, c.Program(c.T.Context(), "bash", "-o", "pipefail", "-c", script))
	words := strings.Fields(out) // warnings come before the number
	lines, err := strconv.Atoi(words[len(words)-1])
	if err != nil || lines < 2 {
		c.T.Fatalf("bfsd %s finds nothing: %s", command, out)
	}
	return lines
}

// newestRecords returns the last changes of users' files. A full audit log may drop older ones.
func (c *cluster) newestRecords() string {
	c.T.Helper()
	const count = 1000
	records := regexp.MustCompile(`.* /home/user.*\n`).FindAllString(c.bfsd("audit log"), -1)
	if len(records) < count {
		c.T.Fatalf("the audit log has %d records, want at least %d", len(records), count)
	}
	return strings.Join(records[len(records)-count:], "")
}

// A restore drops the records by design, so the backup and the mirror need only be sound.
func TestAFullAuditLogSurvivesBackupMirrorAndTransfer(t *testing.T) {
	tier.Hours(t)
	c := startWithFullAuditLog(t, tier.Stretch(1, 4))
	before := c.newestRecords()
	tar, mirror := filepath.Join(t.TempDir(), "backup.tar"), filepath.Join(t.TempDir(), "mirror")
	c.bfsd("backup create --output", tar)
	c.bfsd("mirror --dir", mirror)
	for _, saved := range []string{tar, mirror} {
		c.must(c.Command(t.Context(), "backup", "verify", saved, "--trust", c.config()).Run())
	}
	c.running[3].Kill()
	c.must(os.RemoveAll(filepath.Join(clusterdir.Replica(c.dir, 3), "store")))
	c.startReplica(3)
	c.wait()
	c.emptyCaches()

	c.running[2].Kill() // a quorum now needs the fetched state
	if after := c.newestRecords(); after != before {
		t.Errorf("the newest records were\n%sand are\n%s", before, after)
	}
	c.startReplica(2)
	c.wait()

	t.Log(c.bfsd("audit policy"))
	says(t, c.bfsd("audit log --summary"), "the audit log was full", "(unknown)")
	_, stop := c.Load(c.nfs, tier.Stretch(harness.Rest, 0))
	defer stop()
	for _, search := range auditLogSearches {
		c.searchAuditLog(search.command)
	}
}

// BenchmarkSearchOfAFullAuditLog searches BFSD_SIZE MiB of records, at most 64. Each search begins
// with cold replicas, and runs beside a busy writer.
func BenchmarkSearchOfAFullAuditLog(b *testing.B) {
	c := startWithFullAuditLog(b, tier.Size(b, 64))
	for b.Loop() {
		for _, search := range auditLogSearches {
			c.emptyCaches()
			_, stop := c.Load(c.nfs, 0)
			began := time.Now()
			lines := c.searchAuditLog(search.command)
			took := time.Since(began)
			longest := stop()
			b.ReportMetric(took.Seconds(), search.name+"-s")
			b.Logf("%s: %d lines in %v; the longest write took %v", search.command, lines, took, longest)
		}
	}
	b.ReportMetric(0, "ns/op") // it would include the restarts
}
