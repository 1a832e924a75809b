package doctor

import (
	"fmt"

	"bfsd/fsstate/fsop"
	"bfsd/internal/base/terminal"
	"bfsd/replica/config"
)

// ComputableHandles returns the finding about the handles of files from release 0.1; nil if there
// is none. It is Wrong once the feature level allows the cure, and a Warning before. path is that
// of cluster.toml.
func (s Report) ComputableHandles(cluster *config.Cluster, path string) *Finding {
	const level = uint32(fsop.LevelRenewal)
	files := s.files()
	reported := files != nil && files.ComputableHandles
	// Earlier releases do not report them, so the cluster's first feature level has to tell.
	tooOld := s.where(func(r *Replica) bool { return r.Up && (r.FeatureLevel == nil || r.FeatureLevel.Supported < level) })
	suspected := len(tooOld) > cluster.F() && fsop.FeatureLevel(cluster.FeatureLevel) <= fsop.LevelFirst
	if !reported && !suspected {
		return nil
	}
	found := &Finding{
		Severity: Wrong, About: "handles",
		What: "files that release 0.1 made have handles that can be computed from cluster.toml, so a closed directory does not protect them",
		Advice: "Unmount the file system on all client hosts first: open files go stale, and lose what they have not written. " +
			"Then: bfsd handles renew --config " + terminal.Quote(path),
	}
	if !reported {
		found.What = "this cluster is from release 0.1 or 0.2, and " + found.What
	}
	ready := s.where(func(r *Replica) bool { return r.Up && r.FeatureLevel != nil && r.FeatureLevel.InForce >= level })
	if len(ready) <= cluster.F() {
		found.Severity = Warning
		found.Advice = fmt.Sprintf("Plan a short outage for after the upgrade, when feature level %d is in force. %s", level, found.Advice)
	}
	return found
}
