package fsop

import "cmp"

// Work bounds the bytes that a change moves without carrying them. Replicas and front ends count
// them like the data of a Write. A read has none unless it is ordered: see EncodedWork.
func (op *Op) Work() int {
	if op.Args.Kind().ReadOnly() {
		return 0
	}
	return work(op.Args)
}

// heavy is the kinds that work knows, with the level from which replicas count them.
var heavy = [KindEnd]FeatureLevel{
	KindCopyRange: LevelXattrs, KindDeallocate: LevelReach, KindUpkeep: LevelReach,
	KindRead: LevelReach, KindReadDir: LevelReach, KindObserve: LevelReach, KindFill: LevelFill,
	KindFindRemoved: LevelReach, KindKeepRemoved: LevelReach,
	KindDiffSnapshots: LevelReach, KindWeighSnapshots: LevelReach, KindListNames: LevelReach,
	KindReadAuditLog: LevelAuditLog, KindListMany: LevelAuditLog, KindListLocks: LevelAuditLog,
	KindSumUsage: LevelSpace, KindSetDirQuota: LevelDirQuotas, KindListDirQuotas: LevelDirQuotas,
	KindSurveyQuotas: LevelHeld,
}

// work counts a full step through scattered inodes like the largest Write.
func work(args Args) int {
	switch a := args.(type) {
	case *CopyRange:
		return int(min(cmp.Or(a.Length, CopyMax), CopyMax))
	case *Deallocate: // snapshots keep the pages
		return int(min(a.Length, IOMax))
	case *Read:
		return int(min(a.Count, IOMax))
	case *FindRemoved:
		return len(a.Objects) * (IOMax / RemovedMax)
	case *KeepRemoved:
		return len(a.Objects) * (IOMax / RemovedMax)
	case *ReadDir, *Observe, *Fill, *ListNames: // most directories are small
		return IOMax / 4
	case *Upkeep, *DiffSnapshots, *WeighSnapshots, *ReadAuditLog, *ListMany, *ListLocks, *SumUsage,
		*SetDirQuota, *ListDirQuotas, *SurveyQuotas:
		return IOMax
	}
	return 0
}

// EncodedWork is the work of an ordered operation, which may have an arrival. An invalid one has
// none. It depends on the level, because batches were cut at the level of their time.
func EncodedWork(b []byte, level FeatureLevel) int {
	if bundle, ok := CutBundle(b); ok && level >= LevelBundles {
		return bundle.work()
	}
	if kind, ok := peekKind(b); ok && heavy[kind] == 0 { // replicas ask this of every request
		return 0
	}
	call, b := splitArrival(b)
	if len(call) > 0 && call[0] == coverMark && level < LevelCovers {
		return 0
	}
	op, err := DecodeOp(b)
	if err != nil || !InForce(level, op) || level < heavy[op.Args.Kind()] {
		return 0
	}
	return work(op.Args)
}
