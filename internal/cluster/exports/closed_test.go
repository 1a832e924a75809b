package exports

import (
	"errors"
	"net/netip"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"bfsd/fsstate/fsop"
	"bfsd/replica/config"
)

// The properties of this file compare the rights of every caller before and after a change.

var (
	someDirs      = []string{"/", "/a", "/a/in"}
	someFrontEnds = []fsop.FrontEnd{0, 1, 100, 101, 102}
	someNetworks  = []string{"10.0.0.0/8", "10.1.0.0/16", "192.0.2.1/32", "127.0.0.0/8"}
	someMachine   = fsop.CertifiedMachine("lab", fsop.KeyAddress([]byte("lab")))
	someHosts     = []netip.Addr{
		fsop.Loopback, netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.1.0.1"), netip.MustParseAddr("192.0.2.1"),
		netip.MustParseAddr("198.51.100.1"), someMachine.Key,
	}
)

const newGateway = 900

type caller struct {
	dir      string
	frontEnd fsop.FrontEnd
	host     netip.Addr
}

func (c caller) isIn(networks []string) bool {
	return slices.ContainsFunc(networks, func(n string) bool { return netip.MustParsePrefix(n).Contains(c.host) })
}

// compareRights fails with what judge says of any caller.
func compareRights(t *rapid.T, before, after []fsop.Export, judge func(c caller, had, has *fsop.Export) string) {
	old, now := newPolicy(before), newPolicy(after)
	for _, dir := range someDirs {
		for _, f := range append(slices.Clone(someFrontEnds), newGateway) {
			for _, host := range someHosts {
				c, had, has := caller{dir, f, host}, old.applying(dir, f, host), now.applying(dir, f, host)
				if wrong := judge(c, had, has); wrong != "" {
					t.Fatalf("%v at front end %d in %s %s: it had %+v, and has %+v\nbefore: %+v\nafter:  %+v", host, f, dir, wrong, had, has, before, after)
				}
			}
		}
	}
}

func unless(right bool, wrong string) string {
	if right {
		return ""
	}
	return wrong
}

func subset[T comparable](t *rapid.T, of []T, least int, label string) []T {
	return rapid.SliceOfNDistinct(rapid.SampledFrom(of), least, 3, rapid.ID).Draw(t, label)
}

func drawRights(t *rapid.T) fsop.Export {
	e := fsop.Export{Path: rapid.SampledFrom(someDirs).Draw(t, "path"), ReadOnly: rapid.Bool().Draw(t, "read-only")}
	e.Squash = fsop.Squash(rapid.IntRange(0, 2).Draw(t, "squash"))
	if e.Squash != fsop.SquashNone {
		e.AnonUID = rapid.SampledFrom([]uint32{config.Nobody, 1002}).Draw(t, "user")
		e.AnonGID = e.AnonUID
	}
	return e
}

// drawPolicy draws one that any release may have written.
func drawPolicy(t *rapid.T) (policy []fsop.Export) {
	for range rapid.IntRange(1, 6).Draw(t, "entries") {
		e := drawRights(t)
		e.FrontEnds = subset(t, someFrontEnds, 0, "front ends")
		e.Machines = rapid.SampledFrom([][]string{
			nil, fsop.OwnHost(), someMachine.Entries, subset(t, someNetworks, 1, "networks"), append([]string{"10.0.0.0/8"}, someMachine.Entries...),
		}).Draw(t, "machines")
		policy = append(policy, e)
	}
	return policy
}

func TestAllowChangesOnlyTheRightsThatItNames(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		before, wanted := drawPolicy(t), drawRights(t)
		wanted.FrontEnds, wanted.Machines = subset(t, someFrontEnds, 1, "wanted front ends"), subset(t, someNetworks, 1, "wanted networks")
		after := Allow(before, wanted)
		compareRights(t, before, after, func(c caller, had, has *fsop.Export) string {
			named := Above(after, c.dir) == wanted.Path && slices.Contains(wanted.FrontEnds, c.frontEnd) && c.isIn(wanted.Machines)
			if !named {
				return unless(sameRights(had, has), "is not named")
			}
			hasOwnEntry := had != nil && sameRights(had, has) && len(had.Machines) > 0
			return unless(sameRights(has, &wanted) || hasOwnEntry, "lacks the named rights")
		})
		if d := cmp.Diff(after, Allow(after, wanted)); d != "" {
			t.Fatalf("the same command changes the policy again: %s", d)
		}
	})
}

func TestANewGatewayGetsNoMoreThanItsCommandNames(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		before := drawPolicy(t)
		g := Grant{
			Dirs: subset(t, someDirs, 0, "directories"), Like: rapid.SampledFrom([]fsop.FrontEnd{0, 0, 100}).Draw(t, "like"),
			ReadOnly: rapid.Bool().Draw(t, "read-only"), Squash: rapid.SampledFrom([]string{"", "", "none", "root"}).Draw(t, "squash"),
		}
		after := AddGateway(before, someFrontEnds[2:], newGateway, g)
		compareRights(t, before, after, func(c caller, had, has *fsop.Export) string {
			own := c.host == fsop.Loopback
			switch {
			case c.frontEnd != newGateway:
				return unless(sameRights(had, has), "has other rights")
			case has == nil:
				return unless(!own || !slices.Contains(g.Dirs, c.dir), "lacks a named directory")
			case c.host == someMachine.Key && len(Certified([]fsop.Export{*has})) > 0:
				return unless(givesNoMore(has, had), "has got a certified machine")
			case has.Squash == fsop.SquashNone && g.Squash != "none", g.ReadOnly && !has.ReadOnly:
				return "ignores a flag"
			case own && slices.Contains(g.Dirs, Above(after, c.dir)), g.Like != 0, had != nil:
				return ""
			}
			return unless(own && len(Paths(before)) == 1 && len(g.Dirs) == 0 && !bindsToUser(has), "has a right that nobody has named")
		})
	})
}

func TestAnAddedGatewayIsSquashedAndServesItsOwnHost(t *testing.T) {
	type list = []fsop.FrontEnd
	own := func(squash fsop.Squash, ids ...fsop.FrontEnd) fsop.Export {
		e := fsop.Export{Path: "/", FrontEnds: ids, Machines: fsop.OwnHost(), Squash: squash}
		if squash != fsop.SquashNone {
			e.AnonUID, e.AnonGID = config.Nobody, config.Nobody
		}
		return e
	}
	none, root := fsop.SquashNone, fsop.SquashRoot
	shared := fsop.Export{Path: "/", FrontEnds: list{100}, Machines: []string{"10.0.0.0/8"}}
	for name, tc := range map[string]struct {
		have, want []fsop.Export
		squash     string
	}{
		"the first":           {have: []fsop.Export{own(none, 100)}, want: []fsop.Export{own(none, 100), own(root, 900)}},
		"the next":            {have: []fsop.Export{own(root, 100)}, want: []fsop.Export{own(root, 100, 900)}},
		"with --squash none":  {have: []fsop.Export{own(root, 100)}, want: []fsop.Export{own(root, 100), own(none, 900)}, squash: "none"},
		"in bfsd up":          {have: []fsop.Export{own(none)}, want: []fsop.Export{own(root, 900), own(none)}},
		"beside a shared one": {have: []fsop.Export{own(root, 100), shared}, want: []fsop.Export{own(root, 100, 900), shared}},
		"after an attempt":    {have: []fsop.Export{own(none, 100, 900)}, want: []fsop.Export{own(none, 100), own(root, 900)}},
	} {
		if d := cmp.Diff(tc.want, AddGateway(tc.have, list{100}, 900, Grant{Squash: tc.squash})); d != "" {
			t.Errorf("%s: %s", name, d)
		}
	}
}

func TestAGatewayLikeAnotherIsNamedOnceAndGetsNoCertifiedMachine(t *testing.T) {
	type list = []fsop.FrontEnd
	squashed := func(machines []string, ids ...fsop.FrontEnd) fsop.Export {
		return Squashed(fsop.Export{Path: "/", FrontEnds: ids, Machines: machines}, "")
	}
	own, network := fsop.OwnHost(), []string{"10.0.0.0/8"}
	hidden, mixed := fsop.Export{Path: "/", FrontEnds: list{100}, Machines: own}, squashed(slices.Concat(network, someMachine.Entries), 100)
	for name, tc := range map[string]struct{ have, want []fsop.Export }{
		// An operator who deletes the name would overlook the second.
		"two entries of a host":   {have: []fsop.Export{squashed(own, 100), hidden}, want: []fsop.Export{squashed(own, 100, 900), hidden}},
		"a network and a machine": {have: []fsop.Export{mixed}, want: []fsop.Export{mixed, squashed(network, 900)}},
	} {
		if d := cmp.Diff(tc.want, AddGateway(tc.have, list{100}, 900, Grant{Like: 100})); d != "" {
			t.Errorf("%s: %s", name, d)
		}
	}
}

func TestADecisionKeepsWhomItNamesAndGivesNobodyMore(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		before := drawPolicy(t)
		d := Decision{FrontEnds: someFrontEnds, Keep: map[fsop.FrontEnd][]string{}}
		for _, f := range subset(t, someFrontEnds, 0, "kept front ends") {
			d.Keep[f] = subset(t, someNetworks, 1, "kept networks")
		}
		after, err := Decide(before, d)
		if errors.Is(err, errNoDecision) { // the operator is told, and nothing changes
			return
		}
		if _, err := fsop.CheckPolicy(&fsop.Policy{Exports: after}); err != nil || Undecided(after) {
			t.Fatalf("%+v is invalid or undecided: %v", after, err)
		}
		change := Compare(before, after)
		compareRights(t, before, after, func(c caller, had, has *fsop.Export) string {
			switch {
			case !givesNoMore(has, had):
				return "has gained"
			case sameRights(had, has):
				return ""
			case c.isIn(d.Keep[c.frontEnd]):
				return "was to be kept"
			case givesNoMore(had, has):
				return ""
			}
			return unless(change.Loses(c.frontEnd, c.host) && (c.host.IsLoopback() || change.Closes(c.frontEnd)), "loses unnoticed")
		})
	})
}

func TestADecisionEndsTheLeaksOfEarlierReleases(t *testing.T) {
	type list = []fsop.FrontEnd
	bob := func(machines []string, ids ...fsop.FrontEnd) fsop.Export {
		return fsop.Export{Path: "/", FrontEnds: ids, Machines: machines, Squash: fsop.SquashAll, AnonUID: 1002, AnonGID: 1002}
	}
	network := []string{"10.0.0.0/8"}
	for name, tc := range map[string]struct{ have, want fsop.Export }{
		"for every host":    {fsop.Export{Path: "/"}, fsop.Export{Path: "/", Machines: fsop.OwnHost()}},
		"for any front end": {fsop.Export{Path: "/", Machines: network}, fsop.Export{Path: "/", FrontEnds: list{0, 1}, Machines: network}},
		"a guest as Bob":    {bob(nil, 100, 101), bob(fsop.OwnHost(), 100)},
	} {
		have := []fsop.Export{tc.have}
		got, err := Decide(have, Decision{FrontEnds: someFrontEnds})
		if d := cmp.Diff([]fsop.Export{tc.want}, got); d != "" || err != nil || !Undecided(have) {
			t.Errorf("%s: undecided: %t, %v %s", name, Undecided(have), err, d)
		}
	}
}

// An operator who edits the policy before the upgrade has not thereby chosen to serve everybody.
func TestSettingAShownPolicyDecidesNothing(t *testing.T) {
	cluster, before := new(config.Cluster), []fsop.Export{{Path: "/"}}
	shown := Policy(cluster, &fsop.Policy{Exports: before}).Exports
	if !slices.Equal(shown[0].Machines, fsop.Everybody()) {
		t.Errorf("an entry for everybody is shown with the machines %v", shown[0].Machines)
	}
	if d := cmp.Diff(before, StillUndecided(before, State(cluster, shown))); d != "" {
		t.Error(d)
	}
}

func TestAClusterFileMeansWhatItMeantToItsRelease(t *testing.T) {
	own := []fsop.Export{{Path: "/", Machines: fsop.OwnHost()}}
	for _, tc := range []struct {
		level   fsop.FeatureLevel
		written []config.Export
		want    []fsop.Export
	}{
		{fsop.LevelClosed - 1, nil, nil},
		{fsop.LevelClosed - 1, []config.Export{{Path: "/"}}, []fsop.Export{{Path: "/"}}},
		{fsop.LevelClosed, nil, own},
		{fsop.LevelClosed, []config.Export{{Path: "/"}}, own},
	} {
		if d := cmp.Diff(tc.want, First(&config.Cluster{FeatureLevel: uint32(tc.level), Exports: tc.written})); d != "" {
			t.Errorf("level %d, %v: %s", tc.level, tc.written, d)
		}
	}
}

func TestARestoreKeepsOnlyTheHostsThatItNames(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		before, networks := drawPolicy(t), subset(t, someNetworks, 0, "networks")
		machines := subset(t, []string{someMachine.Name}, 0, "machines")
		after, _ := OnlyHosts(before, networks, machines)
		compareRights(t, before, after, func(c caller, had, has *fsop.Export) string {
			switch {
			case c.host == fsop.Loopback, c.isIn(networks):
				return unless(sameRights(had, has), "has other rights")
			case c.host == someMachine.Key && len(machines) > 0 && len(Certified(before)) > 0:
				return unless(sameRights(had, has), "has other rights")
			}
			return unless(has == nil, "is not named")
		})
	})
}

func TestAnEntryThatRestrictsGivesNothingByOmission(t *testing.T) {
	cluster := &config.Cluster{Clients: []config.Client{{ID: 100, Name: "desk"}, {ID: 101, Name: "kiosk"}, {ID: 102, Name: "laptop"}}}
	desk, kiosk, laptop := []string{"desk"}, []string{"kiosk"}, []string{"laptop"}
	network := []string{"10.0.0.0/8"}
	now := []config.Export{{Path: "/", FrontEnds: desk}, {Path: "/", FrontEnds: kiosk, ReadOnly: true}, {Path: "/", FrontEnds: laptop, Squash: "root"}}
	for _, tc := range []struct {
		added config.Export
		field string
	}{
		{config.Export{Squash: "root"}, "front_ends"},
		{config.Export{ReadOnly: true}, "front_ends"},
		{config.Export{FrontEnds: laptop, ReadOnly: true}, "squash"},
		{config.Export{FrontEnds: laptop}, "squash"},
		{config.Export{FrontEnds: kiosk, Squash: "root"}, "read_only"},
		{config.Export{FrontEnds: kiosk, Squash: "root", Writable: true}, ""},
		{config.Export{FrontEnds: desk, Squash: "root"}, ""},
		{config.Export{FrontEnds: laptop, Squash: "none"}, ""},
		{config.Export{FrontEnds: kiosk}, ""},
		{config.Export{Machines: network, ReadOnly: true}, ""},
	} {
		tc.added.Path = "/home"
		written := append(slices.Clone(now), tc.added)
		field := ""
		if omitted := Omitted(State(cluster, now), State(cluster, written), written); omitted != nil {
			field = omitted.Field
		}
		if field != tc.field {
			t.Errorf("%+v: the omitted field is %q, want %q", tc.added, field, tc.field)
		}
	}
}
