package fsop

import "cmp"

// operations describes each kind: its name, what it may change, the objects that decide its export,
// and the limits of its arguments. Decoders and empty results follow from the types.
// fsstate/operations.go has the handlers.
var operations = [KindEnd]operation{
	KindGetAttr: describe[GetAttr, GetAttrResult]("GetAttr", changesNothing,
		func(a *GetAttr) objects { return objects{&a.Object} }, nil),
	KindSetAttr: describe[SetAttr, SetAttrResult]("SetAttr", changesFiles,
		func(a *SetAttr) objects { return objects{&a.Object} },
		func(a *SetAttr) *OpError { return a.Set.check() }),
	KindLookup: describe[Lookup, LookupResult]("Lookup", changesNothing,
		func(a *Lookup) objects { return objects{&a.Dir} },
		func(a *Lookup) *OpError { return CheckName(a.Name) }),
	KindAccess: describe[Access, AccessResult]("Access", changesNothing,
		func(a *Access) objects { return objects{&a.Object} }, nil),
	KindReadLink: describe[ReadLink, ReadLinkResult]("ReadLink", changesNothing,
		func(a *ReadLink) objects { return objects{&a.Object} }, nil),
	// Reading does not change atime, as with noatime: otherwise every read would have to be
	// ordered.
	KindRead: describe[Read, ReadResult]("Read", changesNothing,
		func(a *Read) objects { return objects{&a.Object} },
		func(a *Read) *OpError { return atMost(IOMax, EINVAL, "read of %d bytes", a.Count) }),
	KindWrite: describe[Write, WriteResult]("Write", changesFiles,
		func(a *Write) objects { return objects{&a.Object} },
		func(a *Write) *OpError { return atMost(IOMax, EINVAL, "write of %d bytes", len(a.Data)) }),
	KindCreate: describe[Create, CreateResult]("Create", changesFiles,
		func(a *Create) objects { return objects{&a.Dir} }, (*Create).check),
	KindMkdir: describe[Mkdir, CreateResult]("Mkdir", changesFiles,
		func(a *Mkdir) objects { return objects{&a.Dir} },
		func(a *Mkdir) *OpError { return cmp.Or(CheckName(a.Name), a.Set.check()) }),
	KindSymlink: describe[Symlink, CreateResult]("Symlink", changesFiles,
		func(a *Symlink) objects { return objects{&a.Dir} },
		func(a *Symlink) *OpError { return cmp.Or(CheckName(a.Name), a.Set.check(), checkTarget(a.Target)) }),
	KindMknod: describe[Mknod, CreateResult]("Mknod", changesFiles,
		func(a *Mknod) objects { return objects{&a.Dir} },
		func(a *Mknod) *OpError { return cmp.Or(CheckName(a.Name), a.Set.check()) }),
	KindRemove: describe[Remove, RemoveResult]("Remove", changesFiles,
		func(a *Remove) objects { return objects{&a.Dir} },
		func(a *Remove) *OpError { return CheckName(a.Name) }),
	KindRmdir: describe[Rmdir, RemoveResult]("Rmdir", changesFiles,
		func(a *Rmdir) objects { return objects{&a.Dir} },
		func(a *Rmdir) *OpError { return CheckName(a.Name) }),
	KindRename: describe[Rename, RenameResult]("Rename", changesFiles,
		func(a *Rename) objects { return objects{&a.FromDir, &a.ToDir} },
		func(a *Rename) *OpError { return cmp.Or(CheckName(a.FromName), CheckName(a.ToName)) }),
	KindLink: describe[Link, LinkResult]("Link", changesFiles,
		func(a *Link) objects { return objects{&a.Object, &a.Dir} },
		func(a *Link) *OpError { return CheckName(a.Name) }),
	KindReadDir: describe[ReadDir, ReadDirResult]("ReadDir", changesNothing,
		func(a *ReadDir) objects { return objects{&a.Dir} }, nil),
	KindStatFS: describe[StatFS, StatFSResult]("StatFS", changesNothing,
		func(a *StatFS) objects { return objects{&a.Object} }, nil),
	KindResolve: describe[Resolve, LookupResult]("Resolve", changesNothing, nil,
		func(a *Resolve) *OpError { return atMost(PathMax, ENAMETOOLONG, "path of %d bytes", len(a.Path)) }),
	KindLock: describe[Lock, LockResult]("Lock", changesLocks,
		func(a *Lock) objects { return objects{&a.Object} }, (*Lock).check),
	KindLockTest: describe[LockTest, LockTestResult]("LockTest", changesNothing,
		func(a *LockTest) objects { return objects{&a.Object} },
		func(a *LockTest) *OpError { return a.Owner.check() }),
	KindLockCancel: describe[LockCancel, LockResult]("LockCancel", changesLocks,
		func(a *LockCancel) objects { return objects{&a.Object} },
		func(a *LockCancel) *OpError { return a.Owner.check() }),
	KindUnlock: describe[Unlock, LockResult]("Unlock", changesLocks,
		func(a *Unlock) objects { return objects{&a.Object} },
		func(a *Unlock) *OpError { return a.Owner.check() }),
	KindShare: describe[Share, LockResult]("Share", changesLocks,
		func(a *Share) objects { return objects{&a.Object} }, (*Share).check),
	KindUnshare: describe[Unshare, LockResult]("Unshare", changesLocks,
		func(a *Unshare) objects { return objects{&a.Object} },
		func(a *Unshare) *OpError { return a.Owner.check() }),
	KindLockRelease: describe[LockRelease, LockResult]("LockRelease", changesLocks, nil,
		func(a *LockRelease) *OpError { return a.Client.check() }),
	KindLockGrants: describe[LockGrants, LockGrantsResult]("LockGrants", changesNothing, nil,
		func(a *LockGrants) *OpError {
			return atMost(LockNameMax, EBADOP, "front end's name of %d bytes", len(a.Front))
		}),
	// LockAnswer names no objects: front ends must be able to report a callback even if the export
	// has been closed meanwhile.
	KindLockAnswer:  describe[LockAnswer, LockResult]("LockAnswer", changesLocks, nil, (*LockAnswer).check),
	KindLockClients: describe[LockClients, LockClientsResult]("LockClients", changesNothing, nil, nil),
	KindLockLives:   from(LevelLocks, describe[LockLives, LockLivesResult]("LockLives", changesNothing, nil, nil)),
	KindLockRenew: describe[LockRenew, LockResult]("LockRenew", changesLocks, nil,
		func(a *LockRenew) *OpError { return atMost(LockListMax, EBADOP, "%d clients to renew", len(a.Clients)) }),
	KindLockHeld: from(LevelFences, describe[LockHeld, LockHeldResult]("LockHeld", changesNothing, nil,
		func(a *LockHeld) *OpError { return a.Client.check() })),
	KindLockForget: from(LevelFences, describe[LockForget, LockResult]("LockForget", changesLocks, nil, (*LockForget).check)),
	KindSetPolicy: describe[SetPolicy, SetPolicyResult]("SetPolicy", changesRights, nil,
		func(a *SetPolicy) *OpError {
			return checkSigned("export policy", a.Command, PolicySizeMax, a.Signature)
		}),
	KindGetPolicy:   describe[GetPolicy, GetPolicyResult]("GetPolicy", changesNothing, nil, nil),
	KindListExports: describe[ListExports, ListExportsResult]("ListExports", changesNothing, nil, nil),
	KindSetKey: describe[SetKey, SetKeyResult]("SetKey", changesRights, nil,
		func(a *SetKey) *OpError { return checkSigned("key order", a.Command, keyCommandMax, a.Signature) }),
	KindGetKeys: describe[GetKeys, GetKeysResult]("GetKeys", changesNothing, nil, nil),
	KindSetSettings: from(LevelSettings, describe[SetSettings, SetSettingsResult]("SetSettings", changesRights, nil,
		func(a *SetSettings) *OpError { return checkSigned("settings", a.Command, SettingsSizeMax, a.Signature) })),
	KindGetSettings: from(LevelSettings, describe[GetSettings, GetSettingsResult]("GetSettings", changesNothing, nil, nil)),
	KindVoteSettings: from(LevelSettings, describe[VoteSettings, VoteSettingsResult]("VoteSettings", changesRights, nil,
		func(a *VoteSettings) *OpError {
			return atMost(MembersMax, EBADOP, "%d members", len(a.Configuration.Members))
		})),
	KindVoteRoom: from(LevelData, describe[VoteRoom, VoteRoomResult]("VoteRoom", changesRights, nil, nil)),
	KindObserve: from(LevelData, describe[Observe, ObserveResult]("Observe", changesNothing, nil,
		func(a *Observe) *OpError { return atMost(ObserveMax, EINVAL, "entries of up to %d bytes", a.Entries) })),
	KindSetQuota: from(LevelQuotas, describe[SetQuota, SetQuotaResult]("SetQuota", changesRights, nil,
		func(a *SetQuota) *OpError { return checkSigned("quotas", a.Command, quotaCommandMax, a.Signature) })),
	KindGetQuota: from(LevelQuotas, describe[GetQuota, GetQuotaResult]("GetQuota", changesNothing, nil, nil)),
	KindSetSnapshots: from(LevelSnapshots, describe[SetSnapshots, SetSnapshotsResult]("SetSnapshots", changesRights, nil,
		func(a *SetSnapshots) *OpError {
			return checkSigned("an order about snapshots", a.Command, snapshotSetCommandMax, a.Signature)
		})),
	KindGetSnapshots: from(LevelSnapshots, describe[GetSnapshots, GetSnapshotsResult]("GetSnapshots", changesNothing, nil, nil)),
	KindUpkeep:       from(LevelSnapshots, describe[Upkeep, UpkeepResult]("Upkeep", changesRights, nil, nil)),
	KindCommandSnapshots: from(LevelRestore, describe[CommandSnapshots, CommandSnapshotsResult]("CommandSnapshots", changesRights, nil,
		func(a *CommandSnapshots) *OpError {
			return checkSigned("a command about snapshots", a.Command, snapshotCommandMax, a.Signature)
		})),
	KindDescribeSnapshots: from(LevelRestore, describe[DescribeSnapshots, DescribeSnapshotsResult]("DescribeSnapshots", changesNothing, nil, nil)),
	KindDiffSnapshots:     from(LevelRestore, describe[DiffSnapshots, DiffSnapshotsResult]("DiffSnapshots", changesNothing, nil, nil)),
	KindListNames:         from(LevelRestore, describe[ListNames, ListNamesResult]("ListNames", changesNothing, nil, nil)),
	KindWeighSnapshots:    from(LevelRestore, describe[WeighSnapshots, WeighSnapshotsResult]("WeighSnapshots", changesNothing, nil, nil)),
	KindGetXattr: from(LevelXattrs, describe[GetXattr, GetXattrResult]("GetXattr", changesNothing,
		func(a *GetXattr) objects { return objects{&a.Object} },
		func(a *GetXattr) *OpError { return CheckXattrName(a.Name) })),
	KindListXattrs: from(LevelXattrs, describe[ListXattrs, ListXattrsResult]("ListXattrs", changesNothing,
		func(a *ListXattrs) objects { return objects{&a.Object} }, nil)),
	KindSetXattr: from(LevelXattrs, describe[SetXattr, SetAttrResult]("SetXattr", changesFiles,
		func(a *SetXattr) objects { return objects{&a.Object} }, (*SetXattr).check)),
	KindRemoveXattr: from(LevelXattrs, describe[RemoveXattr, SetAttrResult]("RemoveXattr", changesFiles,
		func(a *RemoveXattr) objects { return objects{&a.Object} },
		func(a *RemoveXattr) *OpError { return CheckXattrName(a.Name) })),
	KindSeek: from(LevelXattrs, describe[Seek, SeekResult]("Seek", changesNothing,
		func(a *Seek) objects { return objects{&a.Object} }, nil)),
	KindAllocate: from(LevelXattrs, describe[Allocate, RangeResult]("Allocate", changesFiles,
		func(a *Allocate) objects { return objects{&a.Object} },
		func(a *Allocate) *OpError { return checkRange(a.Offset, a.Length) })),
	KindDeallocate: from(LevelXattrs, describe[Deallocate, RangeResult]("Deallocate", changesFiles,
		func(a *Deallocate) objects { return objects{&a.Object} },
		func(a *Deallocate) *OpError { return checkRange(a.Offset, a.Length) })),
	// From may be in another export or in a snapshot, so it is admitted by itself, as for a Read.
	KindCopyRange: from(LevelXattrs, describe[CopyRange, RangeResult]("CopyRange", changesFiles,
		func(a *CopyRange) objects { return objects{&a.To} }, nil)),
	// These two are a front end's own, for all its users: they skip files that it does not serve.
	KindFindRemoved: from(LevelXattrs, describe[FindRemoved, RemovedResult]("FindRemoved", changesNothing, nil,
		func(a *FindRemoved) *OpError { return checkRemoved(a.Objects) })),
	KindKeepRemoved: from(LevelXattrs, describe[KeepRemoved, RemovedResult]("KeepRemoved", changesLocks, nil,
		func(a *KeepRemoved) *OpError { return checkRemoved(a.Objects) })),
	KindGetLedger: from(LevelEpochs, describe[GetLedger, GetLedgerResult]("GetLedger", changesNothing, nil, nil)),
	KindChangeLedger: from(LevelEpochs, describe[ChangeLedger, ChangeLedgerResult]("ChangeLedger", changesRights, nil,
		func(a *ChangeLedger) *OpError {
			return atMost(LedgerSizeMax, EINVAL, "a command of %d bytes", len(a.Command))
		})),
	KindFill: from(LevelFill, describe[Fill, ObserveResult]("Fill", changesNothing, nil, (*Fill).check)),
	KindGetACL: from(LevelACL, describe[GetACL, GetACLResult]("GetACL", changesNothing,
		func(a *GetACL) objects { return objects{&a.Object} }, nil)),
	KindSetAuditLog: from(LevelAuditLog, describe[SetAuditLog, SetAuditLogResult]("SetAuditLog", changesRights, nil,
		func(a *SetAuditLog) *OpError {
			return checkSigned("settings of the history", a.Command, 64, a.Signature)
		})),
	KindGetAuditLog:  from(LevelAuditLog, describe[GetAuditLog, GetAuditLogResult]("GetAuditLog", changesNothing, nil, nil)),
	KindReadAuditLog: from(LevelAuditLog, describe[ReadAuditLog, ReadAuditLogResult]("ReadAuditLog", changesNothing, nil, nil)),
	KindListLocks:    from(LevelAuditLog, describe[ListLocks, ListLocksResult]("ListLocks", changesNothing, nil, nil)),
	KindListMany: from(LevelAuditLog, describe[ListMany, ListManyResult]("ListMany", changesNothing, nil,
		func(a *ListMany) *OpError { return atMost(ListManyMax, EBADOP, "%d listings", len(a.Lists)) })),
	KindSumUsage: from(LevelSpace, describe[SumUsage, SumUsageResult]("SumUsage", changesNothing, nil, nil)),
	KindSetDirQuota: from(LevelDirQuotas, describe[SetDirQuota, SetDirQuotaResult]("SetDirQuota", changesRights, nil,
		func(a *SetDirQuota) *OpError {
			return checkSigned("quotas", a.Command, dirQuotaCommandMax, a.Signature)
		})),
	KindListDirQuotas: from(LevelDirQuotas, describe[ListDirQuotas, ListDirQuotasResult]("ListDirQuotas", changesNothing, nil,
		func(a *ListDirQuotas) *OpError { return atMost(PathMax, ENAMETOOLONG, "path of %d bytes", len(a.Path)) })),
	KindSetHeld: from(LevelHeld, describe[SetHeld, SetHeldResult]("SetHeld", changesRights, nil,
		func(a *SetHeld) *OpError { return checkSigned("quotas", a.Command, heldCommandMax, a.Signature) })),
	KindSurveyQuotas: from(LevelHeld, describe[SurveyQuotas, SurveyQuotasResult]("SurveyQuotas", changesNothing, nil,
		func(a *SurveyQuotas) *OpError { return atMost(PathMax, ENAMETOOLONG, "path of %d bytes", len(a.Path)) })),
	KindFindQuota: from(LevelHeld, describe[FindQuota, FindQuotaResult]("FindQuota", changesNothing,
		func(a *FindQuota) objects { return objects{&a.Dir} }, nil)),
	KindRenewHandles: from(LevelRenewal, describe[RenewHandles, RenewHandlesResult]("RenewHandles", changesRights, nil,
		func(a *RenewHandles) *OpError {
			return checkSigned("a renewal of handles", a.Command, renewalCommandMax, a.Signature)
		})),
	KindCheckHandles: from(LevelRenewal, describe[CheckHandles, CheckHandlesResult]("CheckHandles", changesNothing, nil, nil)),

	KindListRestoreNotes: from(LevelToday, describe[ListRestoreNotes, ListRestoreNotesResult]("ListRestoreNotes", changesNothing, nil, nil)),

	KindDiffPath: from(LevelEvidence, describe[DiffPath, DiffPathResult]("DiffPath", changesNothing, nil, (*DiffPath).check)),

	// Uncover names no objects: a gateway must be able to end its cover after the export was closed.
	KindUncover:     from(LevelCovers, describe[Uncover, LockResult]("Uncover", changesLocks, nil, (*Uncover).check)),
	KindPauseCovers: from(LevelCovers, describe[PauseCovers, LockResult]("PauseCovers", changesLocks, nil, nil)),

	KindGetSeals: from(LevelSeals, describe[GetSeals, GetSealsResult]("GetSeals", changesNothing, nil, nil)),
	KindFindSeal: from(LevelSeals, describe[FindSeal, FindSealResult]("FindSeal", changesNothing,
		func(a *FindSeal) objects { return objects{&a.Target.Object} },
		func(a *FindSeal) *OpError {
			return atMost(NameMax, ENAMETOOLONG, "name of %d bytes", len(a.Target.Name))
		})),
	KindRequire: from(LevelApprovals, describe[Require, RequireResult]("Require", changesRights, nil,
		func(a *Require) *OpError {
			return checkSigned("a requirement", a.Command, requireCommandMax, a.Signature)
		})),
	KindGetRequirement: from(LevelApprovals, describe[GetRequirement, GetRequirementResult]("GetRequirement", changesNothing, nil, nil)),
	KindSubmitProposal: from(LevelApprovals, describe[SubmitProposal, SubmitProposalResult]("SubmitProposal", changesRights, nil, (*SubmitProposal).check)),
}
