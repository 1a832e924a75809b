package nfs4_test

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/buildbarn/go-xdr/pkg/protocols/nfsv4"
)

// pair is an operation and an error, by the RFC's names without their prefixes.
type pair struct{ op, status string }

func opName(number nfsv4.NfsOpnum4) string {
	return strings.TrimPrefix(nfsv4.NfsOpnum4_name[number], "OP_")
}
func statusName(s code) string { return strings.TrimPrefix(nfsv4.Nfsstat4_name[s], "NFS4ERR_") }

// groups are short for errors or operations that the tables name together.
var groups = map[string]string{
	"session": "BADXDR DEADSESSION DELAY REP_TOO_BIG REP_TOO_BIG_TO_CACHE REQ_TOO_BIG RETRY_UNCACHED_REP TOO_MANY_OPS",
	"common":  "session SERVERFAULT OP_NOT_IN_SESSION",
	"alone":   "session SERVERFAULT NOT_ONLY_OP",
	"handle":  "FHEXPIRED MOVED NOFILEHANDLE STALE",
	"name":    "ACCESS BADCHAR BADNAME INVAL NAMETOOLONG NOTDIR",
	"type":    "ISDIR SYMLINK WRONG_TYPE",
	"state":   "ADMIN_REVOKED BAD_STATEID EXPIRED OLD_STATEID",
	"reclaim": "GRACE NO_GRACE RECLAIM_BAD RECLAIM_CONFLICT",
	"room":    "DQUOT NOSPC ROFS",
	"range":   "ACCESS BAD_RANGE INVAL LOCK_RANGE WRONG_CRED",
	"data":    "ACCESS DELEG_REVOKED GRACE INVAL IO LOCKED OPENMODE",
	"compare": "ACCESS ATTRNOTSUPP BADCHAR GRACE INVAL IO UNKNOWN_LAYOUTTYPE WRONG_TYPE",
	"layout":  "ADMIN_REVOKED DELEG_REVOKED EXPIRED GRACE INVAL NOTSUPP UNKNOWN_LAYOUTTYPE",

	"obsolete": "OPEN_CONFIRM RELEASE_LOCKOWNER RENEW SETCLIENTID SETCLIENTID_CONFIRM",
	"optional": "DELEGPURGE DELEGRETURN WANT_DELEGATION OPENATTR GETDEVICEINFO GETDEVICELIST LAYOUTCOMMIT LAYOUTGET LAYOUTRETURN",
}

// expand returns the names in a list. A group stands for its members, "*" for all, and "-NAME" takes a name out again.
func expand(list string, all ...string) (names []string) {
	for word := range strings.FieldsSeq(list) {
		switch {
		case word == "*":
			names = append(names, all...)
		case word[0] == '-':
			out := expand(word[1:])
			names = slices.DeleteFunc(names, func(n string) bool { return slices.Contains(out, n) })
		case groups[word] != "":
			names = append(names, expand(groups[word])...)
		default:
			names = append(names, word)
		}
	}
	return names
}

// errorsOf has the errors of each operation (RFC 8881 §15.2, as the working group's draft of its successor has it).
var errorsOf = map[string]string{
	"ACCESS":               "common handle ACCESS INVAL IO",
	"BACKCHANNEL_CTL":      "common -SERVERFAULT INVAL NOENT",
	"BIND_CONN_TO_SESSION": "alone BADSESSION BAD_SESSION_DIGEST INVAL",
	"CLOSE":                "common handle state LOCKS_HELD WRONG_CRED",
	"COMMIT":               "common handle type ACCESS IO",
	"CREATE":               "common handle name room ATTRNOTSUPP BADOWNER BADTYPE EXIST IO MLINK PERM UNSAFE_COMPOUND",
	"CREATE_SESSION":       "alone CLID_INUSE INVAL NOENT NOSPC SEQ_MISORDERED STALE_CLIENTID TOOSMALL WRONG_CRED",
	"DELEGPURGE":           "common NOTSUPP WRONG_CRED",
	"DELEGRETURN":          "common handle state DELEG_REVOKED INVAL NOTSUPP WRONG_CRED",
	"DESTROY_CLIENTID":     "alone CLIENTID_BUSY STALE_CLIENTID WRONG_CRED",
	"DESTROY_SESSION":      "alone BACK_CHAN_BUSY BADSESSION CB_PATH_DOWN CONN_NOT_BOUND_TO_SESSION STALE_CLIENTID WRONG_CRED",
	"EXCHANGE_ID":          "alone BADCHAR CLID_INUSE ENCR_ALG_UNSUPP HASH_ALG_UNSUPP INVAL NOENT NOT_SAME",
	"FREE_STATEID":         "common BAD_STATEID LOCKS_HELD OLD_STATEID WRONG_CRED",
	"GETATTR":              "common handle ACCESS GRACE INVAL IO WRONG_TYPE",
	"GETDEVICEINFO":        "common INVAL NOENT NOTSUPP TOOSMALL UNKNOWN_LAYOUTTYPE",
	"GETDEVICELIST":        "common BAD_COOKIE FHEXPIRED INVAL IO NOFILEHANDLE NOTSUPP NOT_SAME UNKNOWN_LAYOUTTYPE",
	"GETFH":                "handle OP_NOT_IN_SESSION",
	"GET_DIR_DELEGATION":   "common handle ACCESS DIRDELEG_UNAVAIL GRACE INVAL IO NOTDIR NOTSUPP",
	"ILLEGAL":              "BADXDR OP_ILLEGAL",
	"LAYOUTCOMMIT":         "common handle layout reclaim ACCESS ATTRNOTSUPP BADIOMODE BADLAYOUT FBIG IO ISDIR SYMLINK WRONG_CRED",
	"LAYOUTGET": "common handle layout state data BADIOMODE BADLAYOUT DQUOT LAYOUTTRYLATER LAYOUTUNAVAILABLE NOSPC RECALLCONFLICT TOOSMALL " +
		"WRONG_TYPE",
	"LAYOUTRETURN": "common handle layout state ISDIR NO_GRACE WRONG_CRED WRONG_TYPE",
	"LINK":         "common handle name room type EXIST FILE_OPEN GRACE IO MLINK NOTSUPP WRONGSEC XDEV",
	"LOCK":         "common handle range state type reclaim DEADLOCK DENIED LOCK_NOTSUPP OPENMODE ROFS",
	"LOCKT":        "common -SERVERFAULT handle range type DENIED GRACE ROFS",
	"LOCKU":        "common handle range state",
	"LOOKUP":       "common handle name IO NOENT SYMLINK WRONGSEC",
	"LOOKUPP":      "common -BADXDR handle ACCESS IO NOENT NOTDIR SYMLINK WRONGSEC",
	"NVERIFY":      "common handle compare SAME",
	"OPEN": "common handle name room state type reclaim ATTRNOTSUPP BADOWNER DELEG_ALREADY_WANTED DELEG_REVOKED EXIST FBIG IO NOENT PERM " +
		"SHARE_DENIED UNSAFE_COMPOUND WRONGSEC",
	"OPENATTR":         "common handle room ACCESS IO NOENT NOTSUPP UNSAFE_COMPOUND WRONG_TYPE",
	"OPEN_DOWNGRADE":   "common handle state INVAL ROFS WRONG_CRED",
	"PUTFH":            "common BADHANDLE MOVED STALE WRONGSEC",
	"PUTPUBFH":         "common -BADXDR WRONGSEC",
	"PUTROOTFH":        "common -BADXDR WRONGSEC",
	"READ":             "common handle state type data PNFS_IO_HOLE PNFS_NO_LAYOUT",
	"READDIR":          "common handle ACCESS BAD_COOKIE INVAL IO NOTDIR NOT_SAME TOOSMALL",
	"READLINK":         "common -BADXDR handle ACCESS INVAL IO WRONG_TYPE",
	"RECLAIM_COMPLETE": "common handle COMPLETE_ALREADY INVAL WRONG_CRED WRONG_TYPE",
	"REMOVE":           "common handle name FILE_OPEN GRACE IO NOENT NOTEMPTY ROFS",
	"RENAME":           "common handle name room EXIST FILE_OPEN GRACE IO MLINK NOENT NOTEMPTY WRONGSEC XDEV",
	"RESTOREFH":        "common -BADXDR -DELAY handle WRONGSEC",
	"SAVEFH":           "common -BADXDR -DELAY handle",
	"SECINFO":          "common handle name NOENT",
	"SECINFO_NO_NAME":  "common handle ACCESS INVAL NOENT NOTDIR NOTSUPP",
	"SEQUENCE":         "session BADSESSION BADSLOT BAD_HIGH_SLOT CONN_NOT_BOUND_TO_SESSION SEQUENCE_POS SEQ_FALSE_RETRY SEQ_MISORDERED",
	"SETATTR":          "common handle state data room ATTRNOTSUPP BADCHAR BADOWNER FBIG PERM UNKNOWN_LAYOUTTYPE WRONG_TYPE",
	"SET_SSV":          "common -SERVERFAULT BAD_SESSION_DIGEST INVAL",
	"TEST_STATEID":     "common",
	"VERIFY":           "common handle compare NOT_SAME",
	"WANT_DELEGATION":  "common handle reclaim DELEG_ALREADY_WANTED INVAL IO NOTSUPP RECALLCONFLICT WRONG_TYPE",
	"WRITE":            "common handle state type data room FBIG PNFS_IO_HOLE PNFS_NO_LAYOUT",
	"obsolete":         "NOTSUPP",
}

// furtherErrorsOf has the errors that the server sends although §15.2 lacks them.
var furtherErrorsOf = map[string]string{
	// Other sections demand these.
	"EXCHANGE_ID": "PERM",                             // §18.35.4, case 9
	"GETFH":       "REP_TOO_BIG REP_TOO_BIG_TO_CACHE", // §2.10.6.4
	"obsolete":    "OP_NOT_IN_SESSION",                // §18.46.3

	// Programs get EPERM from a sticky directory on a local disk and by version 3.
	"REMOVE RENAME": "PERM",
	// mount has to tell a machine without exports that access is denied, and no listed error says that.
	"PUTPUBFH PUTROOTFH": "ACCESS",
}

// allowed has the pairs of both tables.
var allowed = func() map[pair]bool {
	pairs := make(map[pair]bool)
	for _, table := range []map[string]string{errorsOf, furtherErrorsOf} {
		for ops, statuses := range table {
			for _, o := range expand(ops) {
				for _, s := range expand(statuses) {
					pairs[pair{o, s}] = true
				}
			}
		}
	}
	return pairs
}()

// opsWith returns the operations that may have an error; with "", all operations.
func opsWith(status string) []string {
	ops := make(map[string]bool)
	for p := range allowed {
		if status == "" || p.status == status {
			ops[p.op] = true
		}
	}
	return slices.Sorted(maps.Keys(ops))
}

// checkStatus fails a test whose call ends with an error that the operation must not have, or that is listed as never sent.
func checkStatus(t testing.TB, res *nfsv4.Compound4res) {
	t.Helper()
	if len(res.Resarray) == 0 || res.Status == okay {
		return
	}
	if last := res.Resarray[len(res.Resarray)-1].GetResop(); last > nfsv4.OP_RECLAIM_COMPLETE && last != nfsv4.OP_ILLEGAL {
		return // the tables are those of version 4.1
	}
	p := pair{opName(res.Resarray[len(res.Resarray)-1].GetResop()), statusName(res.Status)}
	if !allowed[p] {
		t.Errorf("%s must not return %s (%d)", p.op, p.status, res.Status)
	} else if reason := excused[p]; reason != "" {
		t.Errorf("%s returned %s, although %s", p.op, p.status, reason)
	}
}

func TestTheTablesHaveTheNamesOfTheCodec(t *testing.T) {
	var ops, statuses []string
	for number := range nfsv4.NfsOpnum4_name {
		if number <= nfsv4.OP_RECLAIM_COMPLETE || number == nfsv4.OP_ILLEGAL { // the others are of version 4.2
			ops = append(ops, opName(number))
		}
	}
	if slices.Sort(ops); !slices.Equal(ops, opsWith("")) {
		t.Errorf("the tables have operations %v, want %v", opsWith(""), ops)
	}
	for s := range nfsv4.Nfsstat4_name {
		statuses = append(statuses, statusName(s))
	}
	for p := range allowed {
		if !slices.Contains(statuses, p.status) {
			t.Errorf("%s has an error %s, which the codec does not know", p.op, p.status)
		}
	}
}
