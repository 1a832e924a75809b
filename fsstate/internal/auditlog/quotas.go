package auditlog

import (
	"strconv"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/inodes"
)

// DirQuotaChange is a directory in a command about quotas, and which of its limits the log names.
type DirQuotaChange struct {
	fsop.DirQuota
	own, each bool
}

// DirQuotaChanges compares a command with the quotas that it is about to replace, because it repeats
// the limits that stay.
func DirQuotaChanges(v inodes.View, o *fsop.DirQuotaCommand) (list []DirQuotaChange) {
	for _, q := range o.Dirs[:min(len(o.Dirs), fsop.DirQuotasPerCommandMax)] {
		each := q.EachBytes|q.EachFiles != 0
		c := DirQuotaChange{q, !each || q.MaxBytes|q.MaxFiles != 0, each}
		if was := configuredAt(v, q.Path); v.State.FeatureLevel >= fsop.LevelHeld && was != q {
			c.own = was.MaxBytes != q.MaxBytes || was.MaxFiles != q.MaxFiles
			c.each = was.EachBytes != q.EachBytes || was.EachFiles != q.EachFiles
		}
		list = append(list, c)
	}
	return list
}

func configuredAt(v inodes.View, path string) (q fsop.DirQuota) {
	if dirs := v.SurveyQuotas(&fsop.SurveyQuotas{Path: path, Alone: true}).Dirs; len(dirs) > 0 {
		q = dirs[0].Use.Quota
	}
	q.Path = path
	return q
}

// describeQuota returns the command that sets some limits. zero is the word for 0.
func (t *Table) describeQuota(whose string, maxBytes, maxFiles uint64, zero string) string {
	if t.State.FeatureLevel < fsop.LevelHeld {
		return "quota set " + whose
	}
	text := func(most uint64) string {
		switch most {
		case 0:
			return zero
		case fsop.Unlimited:
			return "none"
		}
		return strconv.FormatUint(most, 10)
	}
	limits := " --max-bytes " + text(maxBytes) + " --max-files " + text(maxFiles)
	command := "quota set " + whose
	return command[:min(len(command), commandMax-len(limits))] + limits
}
