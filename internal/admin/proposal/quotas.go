package proposal

import (
	"strconv"

	"bfsd/fsstate/fsop"
	"bfsd/internal/base/terminal"
)

func (t *text) quotas(o *fsop.QuotaCommand) {
	if o.Off {
		t.say("End all quotas.")
	}
	for _, q := range o.Users {
		if q.UID == fsop.EveryUser {
			t.say("Set the quota of all users without their own to %s.", limits(q.MaxBytes, q.MaxFiles, "no limit"))
		} else {
			t.say("Set the quota of user %d to %s.", q.UID, limits(q.MaxBytes, q.MaxFiles, "the default"))
		}
	}
	for _, q := range o.Exports {
		t.say("Set the quota of the export %s to %s.", terminal.QuoteASCII(q.Path), limits(q.MaxBytes, q.MaxFiles, "no limit"))
	}
}

func (t *text) dirQuotas(o *fsop.DirQuotaCommand) {
	for _, q := range o.Dirs {
		t.say("Set the quota of the directory %s to %s.", terminal.QuoteASCII(q.Path), limits(q.MaxBytes, q.MaxFiles, "the default"))
		t.say("  That of each subdirectory is %s.", limits(q.EachBytes, q.EachFiles, "no limit"))
	}
}

// limits shows a quota. zero is what 0 stands for.
func limits(bytes, files uint64, zero string) string {
	limit := func(most uint64, shown string) string {
		switch most {
		case 0:
			return zero
		case fsop.Unlimited:
			return "no limit"
		}
		return shown
	}
	return limit(bytes, terminal.Size(bytes)) + " for data, and " + limit(files, strconv.FormatUint(files, 10)) + " for inodes"
}
