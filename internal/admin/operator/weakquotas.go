package operator

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"bfsd/fsstate/fsop"
	"bfsd/internal/base/terminal"
	"bfsd/internal/cluster/exports"
)

// WarnOfWeakQuota tells what the quota that a directory has just got does not limit. With each, it is
// about the quota for each subdirectory.
func (o *Operator) WarnOfWeakQuota(dir string, each bool) error {
	most, err := o.limitsOf(dir)
	if err != nil {
		return err
	}
	flag := "--dir"
	if each {
		flag, most.MaxBytes, most.MaxFiles = "--each", most.Quota.EachBytes, most.Quota.EachFiles
	}
	if most.MaxBytes == 0 && most.MaxFiles == 0 {
		return nil
	}
	policy, err := o.policy()
	if err != nil {
		return err
	}
	exported := exports.Paths(policy.Exports)
	if err := o.warnOfExportsBelow(dir, each, exported); err != nil {
		return err
	}
	settings, err := o.settings()
	if err != nil {
		return err
	}
	inodes := settings.MaxInodes
	if (dir == "/" && !each) || fsop.BoundsFiles(most.MaxBytes, most.MaxFiles, inodes) || most.MaxBytes == 0 {
		return nil
	}
	bounded, err := o.boundsFiles(dir, exported, inodes)
	if err == nil && !bounded {
		o.options.Tell(fmt.Sprintf("WARNING: with empty files, one directory can still take all %s of the file system. To prevent that: bfsd quota set %s %s --max-files %d",
			terminal.Inodes(inodes), flag, terminal.Quote(dir), suggestedFiles(most.MaxBytes, settings.MaxBytes, inodes)))
	}
	return err
}

// suggestedFiles gives a directory the same share of the inodes as of the bytes, but at most half.
func suggestedFiles(maxBytes, allBytes, inodes uint64) uint64 {
	return max(1, uint64(float64(inodes)*min(0.5, float64(maxBytes)/float64(allBytes))))
}

// limitsOf returns the zero value for a directory without a quota.
func (o *Operator) limitsOf(dir string) (fsop.DirUse, error) {
	r, err := o.DirQuota(dir)
	if err != nil || len(r.Dirs) == 0 {
		return fsop.DirUse{}, err
	}
	return r.Dirs[0].Use, nil
}

// boundsFiles reports whether a quota that applies to a directory keeps it below so many inodes.
func (o *Operator) boundsFiles(dir string, exported []string, inodes uint64) (bool, error) {
	for ; ; dir = path.Dir(dir) {
		most, err := o.limitsOf(dir)
		if err != nil {
			return false, err
		}
		if fsop.BoundsFiles(most.MaxBytes, most.MaxFiles, inodes) {
			return true, nil
		}
		if dir == "/" || slices.Contains(exported, dir) {
			return false, nil
		}
	}
}

// warnOfExportsBelow names the exports that a quota leaves out, unless they have their own.
func (o *Operator) warnOfExportsBelow(dir string, each bool, exported []string) error {
	for _, export := range exported {
		if export == dir || !strings.HasPrefix(export, strings.TrimSuffix(dir, "/")+"/") {
			continue
		}
		limited, err := o.isLimited(export)
		if err != nil {
			return err
		}
		whose := terminal.Quote(dir)
		if each {
			whose = "each subdirectory of " + whose
		}
		if !limited {
			o.options.Tell(fmt.Sprintf("WARNING: the quota of %s limits nobody in %s. %s", whose, terminal.Quote(export), ownQuotaAdvice(export)))
		}
	}
	return nil
}

func ownQuotaAdvice(export string) string {
	return fmt.Sprintf("To give that export its own: bfsd quota set --export %s --max-bytes SIZE --max-files N", terminal.Quote(export))
}
