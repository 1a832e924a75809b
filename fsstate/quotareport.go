package fsstate

import "cmp"

// Quotas answers GetQuota from a frozen state, as for an operator.
func (s *Snapshot) Quotas(from uint32) *GetQuotaResult {
	return s.view().getQuota(&GetQuota{From: from})
}

// Limits returns the limits that apply to a user with a quota: the user's own, or else those for
// EveryUser, from which the superuser is exempt. 0 means no limit.
func (r *GetQuotaResult) Limits(q UserQuota) (bytes, files uint64) {
	bytes, files = q.MaxBytes, q.MaxFiles
	if q.UID != 0 {
		bytes, files = cmp.Or(bytes, r.MaxBytes), cmp.Or(files, r.MaxFiles)
	}
	return bytes % Unlimited, files % Unlimited
}
