package fsstate

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"bfsd/fsstate/fsop"
	"bfsd/internal/test/kit"
)

const noon = 1_800_000_000 * fsop.Second

func heirOf(id fsop.FrontEnd, begun fsop.Time) fsop.Member {
	return rescueAs(fsop.FirstRescuer+id, fsop.HeirName(begun))
}

// voteAt gives some replicas a file, and returns the last status.
func voteAt(t *testing.T, fs *FS, now fsop.Time, file fsop.Configuration, replicas ...fsop.FrontEnd) (last fsop.Status) {
	t.Helper()
	for _, via := range replicas {
		r, err := fsop.DecodeResult(fsop.KindVoteSettings, fs.ExecuteFrom(via, fsop.EncodeOp(&fsop.Op{Args: &fsop.VoteSettings{Configuration: file}}), now))
		kit.Must(t, err)
		wantSound(t, fs.Snapshot())
		last = r.Code()
	}
	return last
}

func wantMembers(t *testing.T, fs *FS, want ...fsop.Member) {
	t.Helper()
	if diff := cmp.Diff(want, reloaded(t, fs).Settings().Members); diff != "" {
		t.Errorf("the members (-want +got):\n%s", diff)
	}
}

func mustSetSettings(t *testing.T, fs *FS, key string, o fsop.SettingsCommand) {
	t.Helper()
	o.Replaces = fs.Settings().Version
	if r := sendSettings(t, fs, key, &o); r.Status != fsop.OK {
		t.Fatalf("%+v: %+v", o, r)
	}
}

func TestNoFileChangesAMemberWhileThereIsAnOperator(t *testing.T) {
	deleted := fsop.Member{ID: 101, Name: "deleted", Key: []byte("k101")}
	laptop := fsop.Member{ID: 104, Name: "laptop", Key: []byte("k104")}
	edited := func(m fsop.Member, edit func(*fsop.Member)) fsop.Member {
		edit(&m)
		return m
	}
	newKey := func(m *fsop.Member) { m.Key = []byte("new key") }
	for name, file := range map[string]fsop.Configuration{
		"drops an operator":       with(gateway, operator, laptop),
		"drops a gateway":         with(operator, rescue, laptop),
		"brings a gateway back":   with(gateway, deleted, operator, rescue, laptop),
		"adds an operator":        with(gateway, operator, rescue, laptop, rescueAs(105, "new")),
		"has only a new operator": with(gateway, rescueAs(fsop.FirstRescuer, "operator-100000")),
		"has no operator":         with(gateway),
		"changes a key":           with(edited(gateway, newKey), edited(operator, newKey), rescue, edited(laptop, newKey)),
		"changes a role":          with(edited(gateway, func(m *fsop.Member) { m.Backup = true }), operator, rescue, laptop),
		"changes a name":          with(edited(gateway, func(m *fsop.Member) { m.Name = "other" }), operator, rescue, laptop),
	} {
		t.Run(name, func(t *testing.T) {
			fs := afterFiles(t, fsop.LevelSignedMembers-1, with(gateway, deleted, operator), configured)
			fs.Raise(fsop.LevelNewest)
			mustSetSettings(t, fs, "k102", fsop.SettingsCommand{Add: []fsop.Member{rescue, laptop}})
			vote(t, fs, with(gateway, operator, rescue, laptop), 0, 1, 2, 3)
			voteAt(t, fs, noon, file, 0, 1, 2, 3)
			wantMembers(t, fs, gateway, operator, rescue, laptop)
			file.MaxInodes++ // now the file is taken over, if it counts at all
			voteAt(t, fs, noon, file, 0, 1, 2, 3)
			wantMembers(t, fs, gateway, operator, rescue, laptop)
		})
	}
}

// newestWith returns a state of the newest level with the members of a file.
func newestWith(t *testing.T, file fsop.Configuration) *FS {
	t.Helper()
	fs := withoutSettings(fsop.LevelNewest)
	vote(t, fs, file, 0, 1, 2)
	return fs
}

func TestFilesChangeTheMembersUntilThereIsAnOperator(t *testing.T) {
	backup := fsop.Member{ID: 101, Name: "backup", Backup: true, Key: []byte("k101")}
	fs := newestWith(t, with(gateway))
	wantMembersOf(t, fs, with(backup))
	wantMembersOf(t, fs, with(backup, operator))
	wantSameMembers(t, fs, with(operator), fsop.OK)
}

func TestFilesWithDifferentMembersAgreeOnASize(t *testing.T) {
	fs := newestWith(t, configured)
	for via, file := range []fsop.Configuration{configured, with(operator), with(gateway, operator, rescue)} {
		if _, inodes := fs.Snapshot().Limits(); inodes != configured.MaxInodes {
			t.Fatalf("%d votes have changed the size", via)
		}
		file.MaxInodes = 200
		vote(t, fs, file, fsop.FrontEnd(via))
	}
	if _, inodes := fs.Snapshot().Limits(); inodes != 200 {
		t.Errorf("the limit is %d files, want 200", inodes)
	}
}

func TestARescueReplacesTheOperatorsAndNothingElse(t *testing.T) {
	heir, laptop := heirOf(7, noon), fsop.Member{ID: 104, Name: "laptop", Key: []byte("k104")}
	squatter := fsop.Member{ID: fsop.NoFrontEnd - 1, Name: heir.Name, Key: []byte("thief's")}
	fs := newestWith(t, configured)
	mustSetSettings(t, fs, "k102", fsop.SettingsCommand{Add: []fsop.Member{rescue, laptop, squatter}})
	file := with(fsop.Member{ID: 101, Name: "deleted", Key: []byte("k101")}, heir)
	voteAt(t, fs, noon, file, 0, 1)
	wantMembers(t, fs, gateway, operator, rescue, laptop, squatter)
	voteAt(t, fs, noon, file, 2)
	wantMembers(t, fs, gateway, laptop, heir)
	if !slices.Equal(fs.Settings().Removed, []fsop.FrontEnd{102, 103, squatter.ID}) {
		t.Errorf("the revoked clients are %v", fs.Settings().Removed)
	}

	old := configured
	old.MaxInodes++
	if status := voteAt(t, fs, noon, old, 0, 1, 2, 3); status != fsop.ESTALE {
		t.Errorf("the file from before the rescue gets status %d", status)
	}
	wantMembers(t, fs, gateway, laptop, heir)
}

func TestOnlyAFreshRescueCounts(t *testing.T) {
	const later = noon + 3*fsop.Hour
	first, second := heirOf(9, noon), heirOf(5, noon+fsop.Hour)
	colleague := rescueAs(fsop.FirstRescuer+10, "colleague")
	for name, tc := range map[string]struct {
		now  fsop.Time
		file fsop.Configuration
	}{
		"the previous rescue":      {later, with(gateway, first)},
		"the last rescue":          {later, with(gateway, second)},
		"one that was overtaken":   {later, with(gateway, heirOf(1, noon+fsop.Minute))},
		"one that has expired":     {later + fsop.RescueLifetime + fsop.Minute, with(gateway, heirOf(1, later))},
		"one from the future":      {later, with(gateway, heirOf(1, later+2*fsop.Hour))},
		"a revoked number":         {later, with(gateway, heirOf(9, later))},
		"a member's number":        {later, with(gateway, heirOf(10, later))},
		"an ordinary number":       {later, with(gateway, rescueAs(500, fsop.HeirName(later)))},
		"an heir beside the old":   {later, with(gateway, heirOf(1, later), second)},
		"a time beyond all clocks": {later, with(gateway, rescueAs(fsop.FirstRescuer, "rescue-18446744073709551615"))},
	} {
		t.Run(name, func(t *testing.T) {
			fs := newestWith(t, configured)
			voteAt(t, fs, noon, with(gateway, first), 0, 1, 2)
			voteAt(t, fs, noon+fsop.Hour, with(gateway, second), 0, 1, 2)
			mustSetSettings(t, fs, string(second.Key), fsop.SettingsCommand{Add: []fsop.Member{colleague}})
			voteAt(t, fs, tc.now, tc.file, 0, 1, 2, 3)
			wantMembers(t, fs, gateway, second, colleague)

			next := heirOf(2, tc.now)
			voteAt(t, fs, tc.now, with(next), 0, 1, 2)
			wantMembers(t, fs, gateway, next)
		})
	}
}

func TestARescueWithWrongClocksBlocksNoLaterOne(t *testing.T) {
	const wrong = noon + 1000*fsop.Hour
	fs := newestWith(t, configured)
	voteAt(t, fs, wrong, with(heirOf(1, wrong)), 0, 1, 2)
	voteAt(t, fs, noon, with(heirOf(2, noon)), 0, 1, 2)
	wantMembers(t, fs, gateway, heirOf(2, noon))
}

func TestVotesFromBeforeTheRiseCountOnlyForARescue(t *testing.T) {
	heir := heirOf(1, noon)
	for _, tc := range []struct {
		file fsop.Configuration
		want []fsop.Member
	}{{with(operator), []fsop.Member{gateway, operator}}, {with(heir), []fsop.Member{gateway, heir}}} {
		fs := afterFiles(t, fsop.LevelSignedMembers-1, configured)
		voteAt(t, fs, noon, tc.file, 0, 1)
		fs.Raise(fsop.LevelNewest)
		voteAt(t, fs, noon, tc.file, 2)
		wantMembers(t, fs, tc.want...)
	}
}
