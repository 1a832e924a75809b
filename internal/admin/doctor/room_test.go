package doctor

import (
	"slices"
	"strings"
	"testing"

	"bfsd/replica/observe"
)

func TestTheAdviceForAFullFileSystemNamesTheLimitThatIsNear(t *testing.T) {
	for _, use := range []observe.FileUse{{Bytes: 90}, {Files: 90}, {Bytes: 90, Files: 90}} {
		use.BytesMax, use.FilesMax = 100, 100
		advice := makeRoom(&use)
		files, bytes := strings.Contains(advice, "--max-files"), strings.Contains(advice, "enlarge")
		if files != (use.Files > 0) || bytes != (use.Bytes > 0) || !strings.Contains(advice, "bfsd du") {
			t.Errorf("with %v: %s", &use, advice)
		}
	}
}

func TestTheWarningAboutSpaceSaysWhatSnapshotsHold(t *testing.T) {
	const mib = 1 << 20
	for _, c := range []struct {
		use           observe.FileUse
		warning, held string
	}{
		{observe.FileUse{Bytes: 60 * mib, SnapshotBytes: 50 * mib}, "", ""},
		{observe.FileUse{Bytes: 60 * mib, SnapshotBytes: 50 * mib, FullInSeconds: 14 * 3600}, "will fill the file system in about 14 hours", "50.0 MiB"},
		{observe.FileUse{Bytes: 95 * mib, SnapshotBytes: 50 * mib}, "is nearly full", "50.0 MiB"},
		{observe.FileUse{Bytes: 95 * mib, SnapshotBytes: 500}, "is nearly full", ""},
	} {
		c.use.BytesMax = 100 * mib
		warning, advice := c.use.Warning(), makeRoom(&c.use)
		if !strings.HasSuffix(warning, c.warning) || (warning == "") != (c.warning == "") {
			t.Errorf("with %v the warning is %q, want %q", &c.use, warning, c.warning)
		}
		namesSnapshots := strings.Contains(advice, "Snapshots hold "+c.held) && strings.Contains(advice, "bfsd snapshot schedule")
		if namesSnapshots != (c.held != "") || strings.Contains(advice, "bfsd resize") != (c.warning != "") {
			t.Errorf("with %v: %s", &c.use, advice)
		}
	}
}

func TestStatusAndDoctorWarnOfGrowingSnapshots(t *testing.T) {
	const warning, held = "snapshots will fill the file system in about 9 hours", "Snapshots hold 1.0 GiB"
	p := newPatient(t)
	for i := range p.statuses {
		p.statuses[i].Files = &observe.FileUse{Bytes: 2 << 30, BytesMax: 4 << 30, FilesMax: 9, SnapshotBytes: 1 << 30, FullInSeconds: 9 * 3600}
	}
	p.status(warning, held)
	p.x.group(t.Context())
	warns := func(f Finding) bool {
		return f.Severity == Warning && strings.Contains(f.What, warning) && strings.Contains(f.Advice, held)
	}
	if !slices.ContainsFunc(p.x.findings, warns) {
		t.Errorf("doctor finds %v", p.x.findings)
	}
}
