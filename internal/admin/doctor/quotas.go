package doctor

import (
	"cmp"
	"fmt"

	"bfsd/fsstate/fsop"
	"bfsd/internal/base/terminal"
	"bfsd/replica/observe"
)

// Status ports need no key, so they only count directories. bfsd quota show names them.

// fullDirs returns the warnings about directories that refuse writes, or soon will. config is the
// path of cluster.toml.
func (s Report) fullDirs(config string) (found []Finding) {
	files, flag := cmp.Or(s.files(), new(observe.FileUse)), " --config "+terminal.Quote(config)
	if n := files.NearlyFullDirs; n > 0 {
		what := fmt.Sprintf("%s are nearly full: they have used %d %% of their quotas or more", terminal.Count(n, "directory"), fsop.NearlyFullPercent)
		if n == 1 {
			what = fmt.Sprintf("1 directory is nearly full: it has used %d %% of its quota or more", fsop.NearlyFullPercent)
		}
		found = append(found, quotaWarning(what, "Remove files there, or raise the limits. To list the fullest first: bfsd quota show --dir /"+flag))
	}
	if n := files.RefusedDirs; n > 0 {
		what := fmt.Sprintf(`writes in %s fail with "Disk quota exceeded": the file system is in its last eighth, `+
			"where what snapshots hold of a directory counts towards its quota", terminal.Count(n, "directory"))
		advice := "To see which: bfsd quota show --dir /" + flag + "\nRaise those quotas, or add space with bfsd resize."
		found = append(found, quotaWarning(what, advice+leaveSparedPart(files, flag)))
	}
	return found
}

func quotaWarning(what, advice string) Finding {
	return Finding{Severity: Warning, About: "quotas", What: what, Advice: advice}
}

// leaveSparedPart names the oldest snapshots whose deletion takes the file system out of its last
// part by half of that, or else frees as much as deleting all. It is "" if none hold anything.
func leaveSparedPart(files *observe.FileUse, flag string) string {
	goal := files.BytesUsable - files.BytesUsable/fsop.SparedPart*3/2
	count, freed := 0, uint64(0)
	for i, s := range files.Snapshots {
		if files.Bytes-min(freed, files.Bytes) <= goal {
			break
		}
		if s.Bytes > 0 {
			count, freed = i+1, freed+s.Bytes
		}
	}
	if count == 0 {
		return ""
	}
	return fmt.Sprintf("\nOr free %s by giving up %s of all directories for ever: bfsd snapshot delete --up-to %s%s",
		terminal.Size(freed), terminal.Count(count, "snapshot"), terminal.Quote(files.Snapshots[count-1].Name), flag)
}

// weakQuotas returns the warnings about quotas that do not protect other directories.
func (s Report) weakQuotas(config string) (found []Finding) {
	files, flag := cmp.Or(s.files(), new(observe.FileUse)), " --config "+terminal.Quote(config)
	if n := files.UnboundedDirs; n > 0 {
		what := fmt.Sprintf("with empty files, one directory can take all %s of the file system, in spite of %s of bytes",
			terminal.Inodes(files.FilesMax), terminal.Count(n, "quota"))
		found = append(found, quotaWarning(what, "Add a limit with bfsd quota set --max-files N. To see the limits: bfsd quota show --dir /"+flag))
	}
	if files.UnguardedDirs > 0 {
		found = append(found, quotaWarning("snapshots count for no quota, so a directory that is rewritten can fill the file system for all others",
			"To refuse only that directory when space gets short: bfsd quota snapshots --on"+flag))
	}
	return found
}
