package audit

import (
	"slices"
	"testing"
	"time"

	"bfsd/fsstate"
	"bfsd/fsstate/fsop"
	"bfsd/internal/test/kit"
)

// rebuild makes a new cluster an hour later, in which desk and laptop have each other's numbers.
func (s *site) rebuild() {
	s.now += fsop.Hour
	cfg := fsstate.Config{FeatureLevel: fsop.LevelNewest, Rebuild: RebuildText(time.Unix(0, int64(s.now)))}
	kit.Must(s, s.fs.Refound(cfg, func(id fsop.FrontEnd) fsop.FrontEnd { return id }))
	s.via = 0
	s.must(&fsop.VoteSettings{Configuration: fsop.Configuration{Members: []fsop.Member{
		{ID: desk, Name: "laptop", Key: []byte("l")},
		{ID: laptop, Name: "desk", Key: []byte("d")},
		{ID: backup, Name: "backup", Key: []byte("b"), Backup: true},
		{ID: operator, Name: "heir", Key: signature, Operator: true},
	}}})
	s.via = desk
}

func TestRecordsKeepTheirAuthorsThroughRebuilds(t *testing.T) {
	s := newSite(t, true)
	s.do("make /f")
	want := []Rebuild{{Backup: s.now, At: s.now + fsop.Hour}, {Backup: s.now + fsop.Hour, At: s.now + 2*fsop.Hour}}
	s.rebuild()
	s.do("mv /f /g")
	s.rebuild()
	s.via = laptop
	s.do("rm /g")
	s.shows("/f", "desk 0 made /f", "laptop 0 renamed /f /g", "desk 0 removed /g")
	var former []bool
	for _, e := range s.search(s.ask, Query{Path: "/f"}) {
		former = append(former, e.Source.Removed)
	}
	if !slices.Equal(former, []bool{true, true, false}) {
		t.Errorf("the authors are no members: %v", former)
	}
	got, err := ReadRebuilds(s.ask)
	alike := func(a, b Rebuild) bool { return a.At == b.At && a.Backup/fsop.Second == b.Backup/fsop.Second }
	if err != nil || !slices.EqualFunc(got, want, alike) {
		t.Errorf("the rebuilds are %v, not %v: %v", got, want, err)
	}
	if restores, err := ReadRestores(s.ask); err != nil || restores.Times != nil {
		t.Errorf("the restores are %v: %v", restores, err)
	}
}

func TestAFollowerOfTheOldClusterLearnsOfARebuild(t *testing.T) {
	s := newSite(t, true)
	s.do("make /kept")
	backedUp := s.fs.Snapshot()
	old := s.follow("/", nil)
	old.sees("make /lost", "! started", "made /lost")
	s.fs.Rollback(backedUp)
	s.rebuild()
	s.do("make /new")
	f := s.follow("/", new(old.Cursor()))
	f.sees("", "! started", "! gap", "made /new")
	s.follow("/", new(f.Cursor())).sees("", "! started")
}

func TestAFollowerSaysFirstThatTheAuditLogIsOff(t *testing.T) {
	s := newSite(t, true)
	before := s.follow("/", nil).Cursor()
	s.do("make /f")
	s.must(s.setting(false, 0, 30))
	f := s.follow("/", &before)
	f.sees("", "! started", "! off", "made /f")
	f.sees("make /g")
}

func TestTheRecordsOfAnOldBackupExpireOnlyAfterANewNotice(t *testing.T) {
	s := newSite(t, true)
	s.do("make /f")
	s.now += 40 * fsop.Day
	s.upkeep() // gives an hour's notice
	s.now += fsop.Day
	s.rebuild()
	s.upkeep()
	s.shows("/f", "desk 0 made /f")
	s.hours(2)
	s.shows("/f")
}
