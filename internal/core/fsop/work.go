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

// heavy is the kinds that work knows, with the rules from which replicas count them.
var heavy = [KindEnd]Rules{
	KindCopyRange: RulesXattrs, KindDeallocate: RulesReach, KindUpkeep: RulesReach,
	KindRead: RulesReach, KindReadDir: RulesReach, KindObserve: RulesReach, KindFill: RulesFill,
	KindFindRemoved: RulesReach, KindKeepRemoved: RulesReach,
	KindDiffSnapshots: RulesReach, KindWeighSnapshots: RulesReach, KindListNames: RulesReach,
	KindReadHistory: RulesHistory, KindListMany: RulesHistory, KindListLocks: RulesHistory,
	KindSumUsage: RulesSpace, KindSetDirQuota: RulesDirQuotas, KindListDirQuotas: RulesDirQuotas,
	KindSurveyQuotas: RulesHeld,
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
	case *Upkeep, *DiffSnapshots, *WeighSnapshots, *ReadHistory, *ListMany, *ListLocks, *SumUsage,
		*SetDirQuota, *ListDirQuotas, *SurveyQuotas:
		return IOMax
	}
	return 0
}

// EncodedWork is the work of an ordered operation, which may have an arrival. An invalid one has
// none. It depends on the rules, because batches were cut by those of their time.
func EncodedWork(b []byte, rules Rules) int {
	if bundle, ok := CutBundle(b); ok && rules >= RulesBundles {
		return bundle.work()
	}
	if kind, ok := peekKind(b); ok && heavy[kind] == 0 { // replicas ask this of every request
		return 0
	}
	_, b = splitArrival(b)
	op, err := DecodeOp(b)
	if err != nil || !InForce(rules, op) || rules < heavy[op.Args.Kind()] {
		return 0
	}
	return work(op.Args)
}
