package proposal

import (
	"cmp"
	"fmt"

	"bfsd/fsstate/fsop"
)

// subject names what a step changes. Steps with one subject share their versions.
func subject(step fsop.Step) string {
	switch step.Command.(type) {
	case *fsop.PolicyCommand:
		return "the export policy"
	case *fsop.ChangeLedger:
		return "the plan for the replicas"
	case *fsop.SettingsCommand:
		return "the members or the size"
	case *fsop.KeyCommand:
		return "the keys"
	case *fsop.AuditLogCommand:
		return "the audit log"
	case *fsop.SnapshotSetCommand, *fsop.SnapshotCommand:
		return "the snapshots"
	case *fsop.QuotaCommand, *fsop.DirQuotaCommand, *fsop.HeldCommand:
		return "the quotas"
	case *fsop.RenewalCommand:
		return "the handles"
	default:
		return "the required operators"
	}
}

// Outdated explains fsop.ENOTSYNC.
func Outdated(step fsop.Step) error {
	return fmt.Errorf("the proposal is outdated: another command has changed %s since it was made, and bfsd audit log shows which", subject(step))
}

type refusal struct {
	kind   fsop.Kind // fsop.KindNone: any other
	status fsop.Status
}

var reasons = map[refusal]string{
	{fsop.KindNone, fsop.EPERM}:   "its proposer is no operator with that key any more",
	{fsop.KindNone, fsop.ENOENT}:  "something that it names does not exist",
	{fsop.KindNone, fsop.ENOTDIR}: "a path in it leads to no directory",
	{fsop.KindNone, fsop.EEXIST}:  "a name, number or key in it is taken",
	{fsop.KindNone, fsop.EINVAL}:  "it is invalid",
	{fsop.KindNone, fsop.EFBIG}:   "it exceeds a limit",
	{fsop.KindNone, fsop.EAGAIN}:  "they are still freeing deleted snapshots",

	{fsop.KindSetSnapshots, fsop.ENOENT}:        "a snapshot that it names is gone, perhaps by the schedule",
	{fsop.KindCommandSnapshots, fsop.ENOENT}:    "its snapshot is gone, perhaps by the schedule, or a path does not exist",
	{fsop.KindCommandSnapshots, fsop.ENOTEMPTY}: "another restore has not ended",
	{fsop.KindCommandSnapshots, fsop.EXDEV}:     "files would come into another export, which needs --force",
	{fsop.KindCommandSnapshots, fsop.EROFS}:     "it would change a write-once directory, which only takes copies with --to",
	{fsop.KindSetSettings, fsop.ENOENT}:         "that member has been removed already",
	{fsop.KindSetSettings, fsop.ENOSPC}:         "the files exceed the new size",
	{fsop.KindSetSettings, fsop.EINVAL}:         "the cluster must keep more operators than it requires, and a member needs a valid name and key",
	{fsop.KindRequire, fsop.EINVAL}:             "the cluster must have more operators than it requires",
	{fsop.KindRequire, fsop.ENOTEMPTY}:          "a change of the replicas is planned, which nobody has approved",
	{fsop.KindSetPolicy, fsop.ENOENT}:           "an exported directory does not exist",
	{fsop.KindSetPolicy, fsop.ENOTEMPTY}:        "a directory that is to become write-once has files",
	{fsop.KindSetPolicy, fsop.EDEADLK}:          "a restore is running",
}

// Refused explains why the replicas have refused a step.
func Refused(step fsop.Step, s fsop.Status) error {
	if s == fsop.ENOTSYNC {
		return Outdated(step)
	}
	reason := cmp.Or(reasons[refusal{step.Args.Kind(), s}], reasons[refusal{fsop.KindNone, s}], fmt.Sprint("status ", s))
	return fmt.Errorf("the replicas refuse the change of %s: %s", subject(step), reason)
}
