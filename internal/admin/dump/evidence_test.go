package dump

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"bfsd/fsstate"
	"bfsd/fsstate/fsop"
	"bfsd/internal/client/audit"
	"bfsd/internal/client/snapshots"
	"bfsd/internal/cluster/clusterdir"
	"bfsd/internal/test/kit"
	"bfsd/replica/config"
)

// archived is a file system whose /vault/records is write-once, with the sealed file "deed". The
// snapshot "early" lacks that directory, and "late" has the file.
type archived struct {
	*testing.T
	fs    *fsstate.FS
	now   fsop.Time
	seals []fsop.Seal
	ctime fsop.Time
	root  fsop.Handle // closed exports do not tell it
}

func (a *archived) do(args fsop.Args) fsop.Result {
	a.now += fsop.Minute
	return a.fs.Apply(&fsop.Op{Args: args}, a.now)
}

func (a *archived) must(args fsop.Args) fsop.Result {
	a.Helper()
	r := a.do(args)
	if r.Code() != fsop.OK {
		a.Fatalf("%T: status %v", args, r.Code())
	}
	return r
}

func (a *archived) find(path string) (r *fsop.LookupResult) {
	r = &fsop.LookupResult{Object: a.root}
	for name, rest := fsop.CutPath(path); name != ""; name, rest = fsop.CutPath(rest) {
		r = a.must(&fsop.Lookup{Dir: r.Object, Name: name}).(*fsop.LookupResult)
	}
	return r
}

func (a *archived) snapshot(name string) {
	command := fsop.SnapshotSetCommand{Replaces: a.fs.Snapshot().Snapshots().Version, Create: name}
	a.must(&fsop.SetSnapshots{Command: fsop.EncodeSnapshotSetCommand(&command)})
}

func newArchived(t *testing.T) *archived {
	exports := []fsop.Export{{Path: "/"}}
	a := &archived{T: t, now: 1e18, fs: fsstate.New(fsstate.Config{
		Seed: fsop.Seed{1}, FeatureLevel: fsop.LevelNewest, AuditLog: true, Exports: exports,
		Signed: func(fsop.MemberKeys, []byte, []byte) bool { return true },
	})}
	a.root = a.must(&fsop.Resolve{}).(*fsop.LookupResult).Object
	a.snapshot("early")
	a.must(&fsop.Mkdir{Dir: a.find("/").Object, Name: "vault"})
	a.must(&fsop.Mkdir{Dir: a.find("/vault").Object, Name: "records"})
	seals := []fsop.Seal{{Path: "/vault/records", After: fsop.Hour, Keep: 1000 * fsop.Day}}
	a.must(&fsop.SetPolicy{Command: must(fsop.EncodePolicyCommand(&fsop.PolicyCommand{Exports: exports, Seals: &seals}))})
	for i, name := range []string{"deed", "other"} {
		file := a.must(&fsop.Create{Dir: a.find("/vault/records").Object, Name: name}).(*fsop.CreateResult).Object
		a.must(&fsop.Write{Object: file, Data: pageOf(i, 0)})
	}
	a.now += fsop.Day
	a.snapshot("late")
	a.must(&fsop.Mkdir{Dir: a.find("/").Object, Name: "afterwards"})
	a.seals = a.must(&fsop.GetSeals{}).(*fsop.GetSealsResult).Seals
	a.ctime = a.find("/vault/records/deed").Attr.Ctime
	return a
}

// archive writes an archive of a mirror, and returns its name and the warnings.
func (a *archived) archive(mirror, name, snapshot string) (file, told string) {
	file = filepath.Join(a.TempDir(), name)
	_, err := Create{Mirror: mirror, Output: file, Snapshot: snapshot, Progress: noProgress, Tell: func(s string) { told += s + "\n" }}.Run(a.Context())
	kit.Must(a, err)
	return file, told
}

// damaged returns a mirror that has a wrong bit in the first occurrence of a text.
func (a *archived) damaged(text string) (mirror string) {
	mirror = mirrorOf(a.T, a.fs.Snapshot().Tree())
	segment := filepath.Join(mirror, "nodes", "0000000000")
	whole := kit.Read(a, segment)
	flip(a.T, segment, whole, strings.Index(whole, text))
	return mirror
}

// rebuilt returns the first state of a cluster that is made from a backup or mirror.
func (a *archived) rebuilt(t *testing.T, source string, plan clusterdir.Plan) *archived {
	plan.Dir, plan.Port, plan.Durability, plan.Operators = filepath.Join(t.TempDir(), "new"), 7000, "disk", []string{"ann"}
	if plan.Hosts == nil {
		plan.Hosts = slices.Repeat([]string{"127.0.0.1"}, 4)
	}
	job := Restore{Archive: source, Dir: plan.Dir}
	in := must(job.Open())
	t.Cleanup(in.Release)
	b := must(job.Read(t.Context(), in, noProgress))
	old, _, err := job.Verify(b)
	kit.Must(t, err)
	cluster, _, err := NewCluster(t.Context(), plan, nil, config.Limits{}, old, b.State, in.Pages)
	kit.Must(t, err)
	if cluster.Genesis.Root != config.Root(b.State.Root()) {
		t.Fatal("the cluster begins with another state")
	}
	return &archived{t, b.State, a.now, a.seals, a.ctime, a.root}
}

// keepsTheDeed checks that it is sealed as before, in a directory.
func (a *archived) keepsTheDeed(dir string) {
	a.Helper()
	want := slices.Clone(a.seals)
	want[0].Path = dir
	if got := a.must(&fsop.GetSeals{}).(*fsop.GetSealsResult).Seals; !slices.Equal(got, want) {
		a.Errorf("the seals are %+v, not %+v", got, want)
	}
	deed := a.find(dir + "/deed")
	if deed.Attr.Ctime != a.ctime {
		a.Errorf("the ctime is %d, not %d", deed.Attr.Ctime, a.ctime)
	}
	for _, change := range []fsop.Args{&fsop.Write{Object: deed.Object, Data: []byte("x")}, &fsop.Remove{Dir: a.find(dir).Object, Name: "deed"}} {
		if s := a.do(change).Code(); s != fsop.EPERM {
			a.Errorf("%T: status %d", change, s)
		}
	}
}

// logged returns the paths and commands in the audit log, and whether the log is complete.
func (a *archived) logged() (lines string, whole bool) {
	all := audit.Query{Wants: func(*audit.Entry) bool { return true }}
	head, err := audit.Search(audit.Ask(snapshots.Of(a.fs.Snapshot())), all, func(e *audit.Entry) error {
		lines += cmp.Or(e.Path, e.ToName) + "\n"
		return nil
	})
	kit.Must(a, err)
	return lines, head.AuditLog.Settings.On && head.WholeSince() == 0
}

func TestEveryFormOfRebuildKeepsTheSealsAndTheAuditLog(t *testing.T) {
	a := newArchived(t)
	mirror := mirrorOf(t, a.fs.Snapshot().Tree())
	plain, _ := a.archive(mirror, "all.tar", "")
	compressed, _ := a.archive(mirror, "all.tar.zst", "")
	single, _ := a.archive(mirror, "late.tar", "late")
	withoutPage, _ := a.archive(a.damaged(string(pageOf(1, 0))), "page.tar", "")
	all, _ := a.logged()
	upToLate, _, _ := strings.Cut(all, "/afterwards")
	for name, c := range map[string]struct {
		source, log string
		plan        clusterdir.Plan
	}{
		"mirror":        {source: mirror, log: all},
		"archive":       {source: plain, log: all},
		"compressed":    {source: compressed, log: all},
		"one snapshot":  {source: single, log: upToLate},
		"a lost page":   {source: withoutPage, log: all},
		"more replicas": {plain, all, clusterdir.Plan{Hosts: slices.Repeat([]string{"127.0.0.1"}, 7)}},
		"on a network":  {plain, all, clusterdir.Plan{Hosts: []string{"a.example", "b.example", "c.example", "d.example"}, Gateways: []string{"desk"}}},
		"NFS clients":   {mirror, all, clusterdir.Plan{NFSClients: []string{"192.0.2.0/24"}, Squash: "all"}},
	} {
		t.Run(name, func(t *testing.T) {
			b := a.rebuilt(t, c.source, c.plan)
			b.keepsTheDeed("/vault/records")
			log, whole := b.logged()
			if !whole || !strings.HasPrefix(log, c.log+"backup restore at ") {
				t.Errorf("the audit log is whole: %t, and has\n%s\ninstead of\n%s", whole, log, c.log)
			}
		})
	}
}

func TestASealFollowsItsDirectoryIntoLostAndFound(t *testing.T) {
	a := newArchived(t)
	var pairs [][2][]byte
	var lost string
	kit.Must(t, a.fs.Snapshot().Diff(nil, func(key, value []byte) error {
		if strings.HasSuffix(string(value), "vault") && lost == "" { // its entry
			lost = string(key)
		} else {
			pairs = append(pairs, [2][]byte{slices.Clone(key), slices.Clone(value)})
		}
		return nil
	}))
	rest := func(yield func(key, value []byte) bool) {
		for _, p := range pairs {
			yield(p[0], p[1])
		}
	}
	a.fs = fsstate.New(fsstate.Config{})
	_, closed, err := a.fs.Salvage(rest, func(from, to []byte) bool { return string(from) <= lost && lost <= string(to) })
	if err != nil || !closed {
		t.Fatalf("new files in /vault/records would not be sealed, but the exports are closed: %t; %v", closed, err)
	}
	b := a.rebuilt(t, mirrorOf(t, a.fs.Snapshot().Tree()), clusterdir.Plan{})
	b.keepsTheDeed("/lost+found/#2/records")
	if log, whole := b.logged(); !whole || !strings.Contains(log, "/vault/records/deed") {
		t.Errorf("the audit log is whole: %t, and has\n%s", whole, log)
	}
}

func TestARebuildSaysThatAMirrorHasLostItsAuditLog(t *testing.T) {
	a := newArchived(t)
	file, _ := a.archive(a.damaged("snapshot create late"), "rest.tar", "")
	if log, whole := a.rebuilt(t, file, clusterdir.Plan{}).logged(); whole {
		t.Errorf("the audit log claims to be whole, with\n%s", log)
	}
}

func TestASnapshotWithoutAWriteOnceDirectoryGivesAClosedCluster(t *testing.T) {
	a := newArchived(t)
	if _, told := a.archive(mirrorOf(t, a.fs.Snapshot().Tree()), "early.tar", "early"); !strings.Contains(told, "allows nobody") {
		t.Errorf("the backup says:\n%s", told)
	}
}

func TestVerifyNoticesAnotherSealInAnArchive(t *testing.T) {
	a := newArchived(t)
	file, _ := a.archive(mirrorOf(t, a.fs.Snapshot().Tree()), "all.tar", "")
	whole, seals := kit.Read(t, file), string(fsop.AppendValue(nil, a.seals))
	a.seals[0].Keep--
	forged := strings.Replace(whole, seals, string(fsop.AppendValue(nil, a.seals)), 1)
	kit.Must(t, os.WriteFile(file, []byte(forged), 0o600))
	job := Restore{Archive: file, Check: true}
	in := must(job.Open())
	defer in.Release()
	if _, err := job.Read(t.Context(), in, noProgress); err == nil {
		t.Errorf("the archive passes; it has been changed: %t", forged != whole)
	}
}
