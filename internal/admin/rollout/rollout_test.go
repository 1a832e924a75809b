package rollout

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"bfsd/fsstate/fsop"
	"bfsd/internal/admin/doctor"
	"bfsd/internal/test/kit"
	"bfsd/replica/observe"
)

func TestEachFeatureLevelHasItsRelease(t *testing.T) {
	for level := uint32(fsop.LevelOldest); level <= uint32(fsop.LevelNewest); level++ {
		if slices.Compare(firstWithLevel[level-1], firstWithLevel[level]) >= 0 {
			t.Errorf("firstWithLevel has no later release for level %d", level)
		}
	}
}

func TestTheQuestionComesBeforeTheLevelCanRise(t *testing.T) {
	old := doctor.Replica{Up: true, Status: observe.Status{FeatureLevel: &observe.LevelStatus{InForce: 6, Supported: 6}}}
	awaits := func(ids ...uint32) doctor.Replica {
		return doctor.Replica{Up: true, Status: observe.Status{FeatureLevel: &observe.LevelStatus{InForce: 6, Supported: 7, Awaited: ids}}}
	}
	for name, c := range map[string]struct {
		others []doctor.Replica // replica 3 is next
		asks   bool
	}{
		"the first":              {[]doctor.Replica{old, old, old}, false},
		"the last but one":       {[]doctor.Replica{awaits(2, 3), awaits(2, 3), old}, false},
		"the last":               {[]doctor.Replica{awaits(3), awaits(3), awaits(3)}, true},
		"one denies its upgrade": {[]doctor.Replica{awaits(3), awaits(3), old}, true},
		"one invents a replica":  {[]doctor.Replica{awaits(3), awaits(3), awaits(3, 99)}, true},
		"one is down":            {[]doctor.Replica{awaits(2, 3), awaits(2, 3), {}}, true},
		"all are down":           {make([]doctor.Replica, 3), true},
	} {
		d := &deployment{report: doctor.Report{Replicas: append(c.others, old)}}
		for id := range d.report.Replicas {
			d.report.Replicas[id].ID = uint32(id)
		}
		m := &member{id: 3, host: facts{said: map[string][]string{"running": {"other"}}}}
		if got := d.mayRaiseLevel(m); got != c.asks {
			t.Errorf("%s: asks is %v", name, got)
		}
	}
}

func TestAHostsAnswerIsBoundedText(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	answer := func(host, script string) error {
		kit.Write(t, filepath.Join(dir, "ssh"), "#!/bin/sh\n[ $1 = -T ] || exit\n"+script, 0o755)
		_, err := ssh(t.Context(), host, stepSlack, strings.NewReader(""), "true")
		return err
	}
	if err := answer("a", "exec cat /dev/zero"); !errors.Is(err, errTooMuch) {
		t.Errorf("an endless answer: %v", err)
	}
	err := answer("a", `printf '\033[2J\rx\nreplica-0: works'; exit 1`)
	if err == nil || !strings.HasSuffix(err.Error(), "\n    | \\x1b[2J\\x0dx\n    | replica-0: works") {
		t.Errorf("control characters: %q", err)
	}
	for _, host := range []string{"-oProxyCommand=x", "a b", "a;b", "../a", ""} {
		if answer(host, "") == nil {
			t.Errorf("%q passes for a host", host)
		}
	}
}
