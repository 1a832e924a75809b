package nfs4_test

import "slices"

// unsent lists the errors that RFC 8881 allows and this server never sends. checkStatus holds every test's calls to that. The first row
// that names a pair gives its reason.
var unsent = []struct {
	reason string
	errors map[string]string // operations, by errors
}{
	{"it refuses the operations of delegations, pNFS and named attributes unread", map[string]string{
		"* -NOTSUPP -OP_NOT_IN_SESSION": "optional",
	}},
	{"it has no delegations and no pNFS", map[string]string{
		"DELEG_ALREADY_WANTED DELEG_REVOKED PNFS_IO_HOLE PNFS_NO_LAYOUT UNKNOWN_LAYOUTTYPE": "*",
		"EXPIRED OLD_STATEID":      "OPEN",
		"DIRDELEG_UNAVAIL NOTSUPP": "GET_DIR_DELEGATION", // the result says "unavailable"
	}},
	{"it has no share reservations, so no open is lost", map[string]string{"LOCKED": "*", "EXPIRED": "OPEN_DOWNGRADE"}},
	{"it has no back channel", map[string]string{"BACK_CHAN_BUSY CB_PATH_DOWN": "*", "INVAL": "BACKCHANNEL_CTL"}},
	{"handles last for ever, and file systems do not migrate", map[string]string{"FHEXPIRED MOVED": "*"}},
	{"it has AUTH_SYS only, and does not protect state", map[string]string{
		"BAD_SESSION_DIGEST CONN_NOT_BOUND_TO_SESSION HASH_ALG_UNSUPP WRONGSEC WRONG_CRED": "*",
	}},
	{"a session goes on after a restart, and a call without a kept reply is executed again", map[string]string{
		"DEADSESSION RETRY_UNCACHED_REP": "*",
	}},
	{"SEQUENCE checks the limits of the whole call", map[string]string{"REQ_TOO_BIG TOO_MANY_OPS": "* -SEQUENCE"}},
	{"the operation never succeeds in a session", map[string]string{"REP_TOO_BIG REP_TOO_BIG_TO_CACHE": "BIND_CONN_TO_SESSION SET_SSV"}},
	{"locks survive restarts, so only a new client's OPEN and LOCK wait for its reclaims", map[string]string{
		"GRACE": "* -OPEN -LOCK", "RECLAIM_CONFLICT": "*", "RECLAIM_BAD": "LOCK",
	}},
	{"operators cannot revoke a stateid", map[string]string{"ADMIN_REVOKED": "*"}},
	{"names may have any characters", map[string]string{"BADCHAR": "*"}},
	{"locks are those of POSIX, with 64 bits", map[string]string{"BAD_RANGE LOCK_NOTSUPP LOCK_RANGE": "*"}},
	{"a waiting LOCK polls, so the lock table sees no deadlock", map[string]string{"DEADLOCK": "*"}},
	{"a change whose outcome is unknown gets no reply", map[string]string{
		"DELAY": "CLOSE CREATE FREE_STATEID LINK LOCKU OPEN_DOWNGRADE RENAME",
	}},
	{"the operation does not ask the file system", map[string]string{
		"DELAY SERVERFAULT": "BACKCHANNEL_CTL BIND_CONN_TO_SESSION DESTROY_CLIENTID DESTROY_SESSION EXCHANGE_ID SET_SSV TEST_STATEID",
		"SERVERFAULT STALE": "FREE_STATEID OPEN_DOWNGRADE",
		"ACCESS DELAY INVAL IO NOTDIR SERVERFAULT STALE WRONG_TYPE": "GET_DIR_DELEGATION RECLAIM_COMPLETE RESTOREFH SAVEFH",
	}},
	{"it permits the request", map[string]string{
		"BAD_HIGH_SLOT FILE_OPEN UNSAFE_COMPOUND": "*",
		"LOCKS_HELD": "CLOSE",                  // which releases them
		"EXPIRED":    "CLOSE LOCKU",            // a client may give up state that it has lost
		"OPENMODE":   "READ",                   // clients read pages to write them
		"NOSPC":      "CREATE_SESSION",         // it forgets a silent session instead
		"ROFS":       "LOCKT OPEN_DOWNGRADE",   // they change no file
		"INVAL":      "READ WRITE",             // it cuts a long one short
		"NOTSUPP":    "LINK SECINFO_NO_NAME",   // it has them
		"WRONG_TYPE": "GETATTR NVERIFY VERIFY", // each type has all attributes
		"DQUOT":      "SETATTR",                // holes are free, and only root gives files away
		"PERM":       "OPEN",                   // a new file ignores an owner that the caller may not give it
	}},
	{"another error of the operation says the same", map[string]string{
		"SYMLINK WRONG_TYPE": "LINK",                     // NOTDIR
		"INVAL":              "READLINK SECINFO_NO_NAME", // WRONG_TYPE, BADXDR
		"STALE_CLIENTID":     "DESTROY_SESSION",          // BADSESSION
		"BADXDR":             "ILLEGAL",                  // OP_ILLEGAL
	}},
}

// excused has the reason for each pair of unsent.
var excused = func() map[pair]string {
	var statuses []string
	for p := range allowed {
		statuses = append(statuses, p.status)
	}
	statuses = slices.Compact(slices.Sorted(slices.Values(statuses)))
	reasons := make(map[pair]string)
	for _, row := range unsent {
		for errors, ops := range row.errors {
			for _, s := range expand(errors, statuses...) {
				for _, o := range expand(ops, opsWith(s)...) {
					if p := (pair{o, s}); allowed[p] && reasons[p] == "" {
						reasons[p] = row.reason
					}
				}
			}
		}
	}
	return reasons
}()
