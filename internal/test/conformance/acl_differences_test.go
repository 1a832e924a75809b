package conformance

import (
	"cmp"
	"strings"
	"testing"
)

// hasMore reports whether two outcomes of "rights" differ by just one word, which the first has.
func hasMore(more, less Outcome, kind, right string) bool {
	return strings.HasPrefix(more.Value, kind) && strings.Replace(more.Value+" ", " "+right+" ", " ", 1) == less.Value+" "
}

// groupsAddUp grants nothing that two descriptors would not. ACCESS reports each right by itself,
// and the entries of NFS 4 add up (RFC 8881 §6.2.1).
var groupsAddUp = difference{
	"a user who may read by one group and write by another may open for both",
	func(d *diff) bool {
		return d.op("rights") && hasMore(d.mount, d.reference, "file", "both") && strings.HasSuffix(d.reference.Value, "read write")
	},
}

// ext4Differences are accepted in histories by NFS 3. None of them changes a file.
var ext4Differences = []difference{
	groupsAddUp,
	{
		"the client reports FIFOs as not executable",
		func(d *diff) bool { return d.op("rights") && hasMore(d.reference, d.mount, "fifo", "x") },
	},
	{
		"the client checks the sticky bit before the server checks the permission to write the directory",
		func(d *diff) bool { return d.op("rename") && d.errs("EPERM", "EACCES") },
	},
}

// knfsdDifferences are the same by NFS 4.2.
var knfsdDifferences = []difference{
	groupsAddUp,
	{
		"access(2) reports w on a directory as ext4 does; knfsd wants x in the same entry",
		func(d *diff) bool {
			return d.op("rights") && hasMore(d.mount, d.reference, "dir", "w") && !strings.HasSuffix(d.mount.Value, "create")
		},
	},
}

// corner is a script that histories avoid or rarely meet. It begins with alice's directory d and
// file f. All steps but the last succeed.
type corner struct {
	name, steps      string
	mount, reference string // outcomes of the last step; reference is "" if they are equal
}

const (
	teamList  = "u::7,g::7,g:2014:7,m::7,o::0"
	teamFile  = "setacl d " + teamList + ";setdefault d " + teamList + ";umask 022;alice: put d/f x;"
	setGIDDir = "setacl d " + teamList + ";setdefault d u::7,g::7,o::0;chmod d 2770;"
)

// corners3 differ from ext4 only through the protocol or its client, so knfsd must agree with bfsd there.
var corners3 = []corner{
	{
		"a default list replaces the umask", teamFile + "lists d/f",
		"0660 1001:2001 access=u::6,g::7,g:2014:7,m::6,o::0", "",
	},
	// Since Linux 6.10 the client opens an unknown name with CREATE, and then sets the inherited list.
	{"a member appends to a file that the client does not know", teamFile + "forget;dave: append d/f y", "ok", ""},
	{
		"appending to such a file leaves its list", teamFile + "setacl d/f u::6,g::0,o::0;forget;alice: append d/f y;lists d/f",
		"0600 1001:2001", "",
	},
	{groupsAddUp.Reason, "setacl f u::6,g::0,g:2003:4,g:2011:2,m::6,o::0;carol: open 1 f rw 0", "ok", "EACCES"},
	{"a mask needs no named entry", "setacl f u::6,g::6,m::4,o::0;lists f", "0640 1001:2001 access=u::6,g::6,m::4,o::0", ""},
	{
		"the protocol cannot tell such a mask from none if it equals the group", "setacl f u::6,g::4,m::4,o::0;lists f",
		"0640 1001:2001", "0640 1001:2001 access=u::6,g::4,m::4,o::0",
	},
	{"a member's list leaves set-group-id", "chmod f 2755;alice: setacl f u::7,g::5,o::0;lists f", "2750 1001:2001", ""},
	{"a stranger's list clears it", "chown f -1 2014;chmod f 2755;alice: setacl f u::7,g::5,o::0;lists f", "0750 1001:2014", ""},
	{
		"so does a stranger's default list, because the client sends both",
		"chown d -1 2014;chmod d 2755;alice: setdefault d u::7,g::5,o::0;lists d",
		"0755 1001:2014 default=u::7,g::5,o::0", "2755 1001:2014 default=u::7,g::5,o::0",
	},
	{
		"so does a stranger who removes a list, because the client sends that of the mode",
		"chown f -1 2014;chmod f 2755;alice: setacl f none;lists f", "0755 1001:2014", "2755 1001:2014",
	},
	{
		"a member's new directory inherits set-group-id", setGIDDir + "carol: mkdir d/d 0777;lists d/d",
		"2770 1003:2001 default=u::7,g::7,o::0", "",
	},
	{
		"a stranger's loses it, because the client sets the inherited list again",
		setGIDDir + "setdefault d " + teamList + ";dave: mkdir d/d 0777;stat d/d",
		"dir 0770 nlink=2 uid=1004 gid=2001", "dir 2770 nlink=2 uid=1004 gid=2001",
	},
}

// corners42 mostly differ where knfsd grants more than the entries do, or refuses with another error.
var corners42 = []corner{
	{
		"a default list is completed from the directory's, and replaces the umask",
		"setacl4 d A::OWNER@:rwaDx,A::GROUP@:rx,A:fdg:2014:rwaDx;umask 077;dave: creat d/f 0666;lists d/f",
		"0660 1004:2004 nfs4=A::OWNER@:rwatTcCy,A::GROUP@:rtcy,A:g:2014:rwatcy,A::EVERYONE@:tcy", "",
	},
	{
		"knfsd forgets an inherited denial when it completes a default list",
		"setacl4 d D:fdig:2011:r,A::GROUP@:rx,A::OWNER@:rwaDx;alice: put d/f x;carol: get d/f", "EACCES", `"x"`,
	},
	{
		"knfsd makes an empty mask, with which a denied user is among the others",
		"setacl4 f D::1004:r,D::GROUP@:r,A::EVERYONE@:r;dave: get f", "EACCES", `"x"`,
	},
	{
		"knfsd keeps the default list when no entry is to be inherited any more",
		"setacl4 d A:fd:EVERYONE@:rx;setacl4 d A::EVERYONE@:rx;umask 077;put d/f x;dave: get d/f", "EACCES", `"x"`,
	},
	{groupsAddUp.Reason, "setacl4 f A:g:2003:r,A:g:2011:wa;carol: open 1 f rw 0", "ok", "EACCES"},
	{"knfsd passes an allowance for files on to directories", "setacl4 d A:f:1004:r", "EINVAL", "ok"},
	{"knfsd passes an allowance for directories on to files", "setacl4 d A:d:1004:r", "EINVAL", "ok"},
	{"knfsd applies an entry that is only to be inherited, by nothing", "setacl4 d A:i:1004:r", "EINVAL", "ok"},
	{"knfsd ignores a denial of deletion", "setacl4 f D::1004:d", "EINVAL", "ok"},
	{"an audit entry", "setacl4 f U:S:1004:r", "EINVAL", "EIO"},
	{"an alarm entry", "setacl4 f L:F:1004:r", "EINVAL", "EIO"},
	{"inheritance for one level", "setacl4 d A:fdn:1004:r", "EINVAL", "EIO"},
	{"an entry that is marked as inherited", "setacl4 f A:I:1004:r", "EINVAL", "EIO"},
	{"inheritance from a file", "setacl4 f A:fd:1004:r", "EINVAL", "EIO"},
}

func (c aclClient) checkCorners(t *testing.T) {
	corners := corners42
	if c.version == version3 {
		corners = corners3
	}
	for _, k := range corners {
		steps := strings.Split("alice: mkdir d 0755;alice: put f x;"+k.steps, ";")
		expect := func(where, dir, want string) {
			got, last := c.outcomes(t, dir, steps), len(steps)-1
			mustSucceed(t, steps, got[:last])
			if got[last].String() != want {
				t.Errorf("%s: on %s, %q gives %v; want %s", k.name, where, steps[last], got[last], want)
			}
		}
		expect("bfsd", c.mount, k.mount)
		expect("the reference", c.reference, cmp.Or(k.reference, k.mount))
		if c.version == version3 && k.reference != "" {
			expect("knfsd", c.knfsd, k.mount)
		}
	}
}
