package nfs4_test

import (
	"bytes"
	"reflect"
	"testing"

	"github.com/buildbarn/go-xdr/pkg/protocols/nfsv4"
)

// decoders has the other codec's decoder for each attribute, in order.
var decoders = []struct {
	number int
	read   any // func(io.Reader) (value, int64, error), or with the value as an argument
	want   any // nil: anything
}{
	{nfsv4.FATTR4_SUPPORTED_ATTRS, nfsv4.ReadFattr4SupportedAttrs, nil},
	{nfsv4.FATTR4_TYPE, nfsv4.ReadFattr4Type, nfsv4.NF4REG},
	{nfsv4.FATTR4_FH_EXPIRE_TYPE, nfsv4.ReadFattr4FhExpireType, uint32(nfsv4.FH4_PERSISTENT)},
	{nfsv4.FATTR4_CHANGE, nfsv4.ReadFattr4Change, nil},
	{nfsv4.FATTR4_SIZE, nfsv4.ReadFattr4Size, uint64(4)},
	{nfsv4.FATTR4_LINK_SUPPORT, nfsv4.ReadFattr4LinkSupport, true},
	{nfsv4.FATTR4_SYMLINK_SUPPORT, nfsv4.ReadFattr4SymlinkSupport, true},
	{nfsv4.FATTR4_NAMED_ATTR, nfsv4.ReadFattr4NamedAttr, false},
	{nfsv4.FATTR4_FSID, nfsv4.ReadFattr4Fsid, nil},
	{nfsv4.FATTR4_UNIQUE_HANDLES, nfsv4.ReadFattr4UniqueHandles, true},
	{nfsv4.FATTR4_LEASE_TIME, nfsv4.ReadFattr4LeaseTime, uint32(90)},
	{nfsv4.FATTR4_RDATTR_ERROR, nfsv4.ReadFattr4RdattrError, okay},
	{nfsv4.FATTR4_ACL, nfsv4.ReadFattr4Acl, nil},
	{nfsv4.FATTR4_ACLSUPPORT, nfsv4.ReadFattr4Aclsupport, uint32(nfsv4.ACL4_SUPPORT_ALLOW_ACL | nfsv4.ACL4_SUPPORT_DENY_ACL)},
	{nfsv4.FATTR4_CANSETTIME, nfsv4.ReadFattr4Cansettime, true},
	{nfsv4.FATTR4_CASE_INSENSITIVE, nfsv4.ReadFattr4CaseInsensitive, false},
	{nfsv4.FATTR4_CASE_PRESERVING, nfsv4.ReadFattr4CasePreserving, true},
	{nfsv4.FATTR4_CHOWN_RESTRICTED, nfsv4.ReadFattr4ChownRestricted, true},
	{nfsv4.FATTR4_FILEHANDLE, nfsv4.ReadFattr4Filehandle, nil},
	{nfsv4.FATTR4_FILEID, nfsv4.ReadFattr4Fileid, nil},
	{nfsv4.FATTR4_FILES_AVAIL, nfsv4.ReadFattr4FilesAvail, nil},
	{nfsv4.FATTR4_FILES_FREE, nfsv4.ReadFattr4FilesFree, nil},
	{nfsv4.FATTR4_FILES_TOTAL, nfsv4.ReadFattr4FilesTotal, nil},
	{nfsv4.FATTR4_HOMOGENEOUS, nfsv4.ReadFattr4Homogeneous, true},
	{nfsv4.FATTR4_MAXFILESIZE, nfsv4.ReadFattr4Maxfilesize, nil},
	{nfsv4.FATTR4_MAXLINK, nfsv4.ReadFattr4Maxlink, nil},
	{nfsv4.FATTR4_MAXNAME, nfsv4.ReadFattr4Maxname, uint32(255)},
	{nfsv4.FATTR4_MAXREAD, nfsv4.ReadFattr4Maxread, uint64(1 << 20)},
	{nfsv4.FATTR4_MAXWRITE, nfsv4.ReadFattr4Maxwrite, uint64(1 << 20)},
	{nfsv4.FATTR4_MODE, nfsv4.ReadFattr4Mode, uint32(0o644)},
	{nfsv4.FATTR4_NO_TRUNC, nfsv4.ReadFattr4NoTrunc, true},
	{nfsv4.FATTR4_NUMLINKS, nfsv4.ReadFattr4Numlinks, uint32(1)},
	{nfsv4.FATTR4_OWNER, nfsv4.ReadFattr4Owner, "1000"},
	{nfsv4.FATTR4_OWNER_GROUP, nfsv4.ReadFattr4OwnerGroup, "100"},
	{nfsv4.FATTR4_RAWDEV, nfsv4.ReadFattr4Rawdev, nfsv4.Specdata4{}},
	{nfsv4.FATTR4_SPACE_AVAIL, nfsv4.ReadFattr4SpaceAvail, nil},
	{nfsv4.FATTR4_SPACE_FREE, nfsv4.ReadFattr4SpaceFree, nil},
	{nfsv4.FATTR4_SPACE_TOTAL, nfsv4.ReadFattr4SpaceTotal, nil},
	{nfsv4.FATTR4_SPACE_USED, nfsv4.ReadFattr4SpaceUsed, nil},
	{nfsv4.FATTR4_TIME_ACCESS, nfsv4.ReadFattr4TimeAccess, nil},
	{nfsv4.FATTR4_TIME_DELTA, nfsv4.ReadFattr4TimeDelta, nfsv4.Nfstime4{Nseconds: 1}},
	{nfsv4.FATTR4_TIME_METADATA, nfsv4.ReadFattr4TimeMetadata, nil},
	{nfsv4.FATTR4_TIME_MODIFY, nfsv4.ReadFattr4TimeModify, nil},
	{nfsv4.FATTR4_MOUNTED_ON_FILEID, nfsv4.ReadFattr4MountedOnFileid, nil},
	{nfsv4.FATTR4_SUPPATTR_EXCLCREAT, nfsv4.ReadFattr4SuppattrExclcreat, nil},
	{nfsv4.FATTR4_FS_CHARSET_CAP, nfsv4.ReadFattr4FsCharsetCap, uint32(nfsv4.FSCHARSET_CAP4_CONTAINS_NON_UTF8)},
}

func TestAttributesHaveTheRFCsTypes(t *testing.T) {
	c := start(t)
	c.furnish()
	everything := &nfsv4.NfsArgop4_OP_GETATTR{Opgetattr: nfsv4.Getattr4args{AttrRequest: []uint32{^uint32(0), ^uint32(1<<16 | 1<<22), ^uint32(0), 7, 0, 1}}}
	res := c.do(okay, root, lookup("f"), everything)[2].(*nfsv4.NfsResop4_OP_GETATTR).Opgetattr.(*nfsv4.Getattr4res_NFS4_OK)
	all := res.Resok4.ObjAttributes
	r := bytes.NewReader(all.AttrVals)
	var numbers []int
	for _, d := range decoders {
		numbers = append(numbers, d.number)
		read := reflect.ValueOf(d.read)
		args := []reflect.Value{reflect.ValueOf(r)}
		var value reflect.Value
		if read.Type().NumIn() == 2 {
			value = reflect.New(read.Type().In(1).Elem())
			args = append(args, value)
			value = value.Elem()
		}
		out := read.Call(args)
		if err := out[len(out)-1]; !err.IsNil() {
			t.Fatalf("attribute %d: %v", d.number, err)
		}
		if len(args) == 1 {
			value = out[0]
		}
		if d.want != nil && !reflect.DeepEqual(value.Interface(), d.want) {
			t.Errorf("attribute %d is %v, want %v", d.number, value, d.want)
		}
	}
	if r.Len() > 0 || !reflect.DeepEqual(all.Attrmask, mask(numbers...)) {
		t.Errorf("%d bytes are left; the mask is %x, want %x", r.Len(), all.Attrmask, mask(numbers...))
	}
	same := &nfsv4.NfsArgop4_OP_VERIFY{Opverify: nfsv4.Verify4args{ObjAttributes: modeAttr(0o644)}}
	differs := &nfsv4.NfsArgop4_OP_NVERIFY{Opnverify: nfsv4.Nverify4args{ObjAttributes: modeAttr(0o600)}}
	c.do(okay, root, lookup("f"), same, differs, getFH)
}

func TestAttributesAreRefusedWithTheRightStatus(t *testing.T) {
	c := start(t)
	c.furnish()
	file := []op{root, lookup("f")}
	verify := func(a nfsv4.Fattr4) op {
		return &nfsv4.NfsArgop4_OP_VERIFY{Opverify: nfsv4.Verify4args{ObjAttributes: a}}
	}
	nVerify := func(a nfsv4.Fattr4) op {
		return &nfsv4.NfsArgop4_OP_NVERIFY{Opnverify: nfsv4.Nverify4args{ObjAttributes: a}}
	}
	with := func(number int, words ...uint32) nfsv4.Fattr4 {
		a := attrs{numbers: []int{number}}
		for _, w := range words {
			a.values.Uint32(w)
		}
		return a.encode()
	}
	owner := attrs{numbers: []int{nfsv4.FATTR4_OWNER}}
	owner.values.String("alice@example.org")
	c.refuses([]refusal{
		{"GETATTR of a time to be set", nfsv4.NFS4ERR_INVAL, append(file, getAttr(nfsv4.FATTR4_TIME_MODIFY_SET))},
		{"SETATTR of what this server does not have", nfsv4.NFS4ERR_ATTRNOTSUPP, append(file, setAttr(anonymous, with(nfsv4.FATTR4_HIDDEN, 1)))},
		{"SETATTR of what nobody can set", nfsv4.NFS4ERR_INVAL, append(file, setAttr(anonymous, with(nfsv4.FATTR4_TYPE, 1)))},
		{"SETATTR of an owner by name", nfsv4.NFS4ERR_BADOWNER, append(file, setAttr(anonymous, owner.encode()))},
		{"SETATTR of a mode that none is", nfsv4.NFS4ERR_INVAL, append(file, setAttr(anonymous, modeAttr(0o10000)))},
		{"SETATTR of a time that none is", nfsv4.NFS4ERR_INVAL, append(file, setAttr(anonymous, with(nfsv4.FATTR4_TIME_MODIFY_SET, 1, 0, 1, 1e9)))},
		{"SETATTR with too few values", nfsv4.NFS4ERR_BADXDR, append(file, setAttr(anonymous, with(nfsv4.FATTR4_MODE)))},
		{"SETATTR with too many values", nfsv4.NFS4ERR_BADXDR, append(file, setAttr(anonymous, with(nfsv4.FATTR4_MODE, 1, 2)))},
		{"SETATTR of the size of a directory", nfsv4.NFS4ERR_WRONG_TYPE, []op{root, setAttr(anonymous, sizeAttr(0))}},
		{"SETATTR of the size of a symbolic link", nfsv4.NFS4ERR_WRONG_TYPE, []op{root, lookup("l"), setAttr(anonymous, sizeAttr(0))}},
		{"SETATTR of the size of a pipe", nfsv4.NFS4ERR_WRONG_TYPE, []op{root, lookup("p"), setAttr(anonymous, sizeAttr(0))}},
		{"SETATTR of a huge size", nfsv4.NFS4ERR_FBIG, append(file, setAttr(anonymous, sizeAttr(1<<63)))},
		{"SETATTR with an unknown stateid", nfsv4.NFS4ERR_BAD_STATEID, append(file, setAttr(invalid, sizeAttr(0)))},
		{"VERIFY of another mode", nfsv4.NFS4ERR_NOT_SAME, append(file, verify(modeAttr(0o600)))},
		{"VERIFY of what this server does not have", nfsv4.NFS4ERR_ATTRNOTSUPP, append(file, verify(with(nfsv4.FATTR4_HIDDEN, 1)))},
		{"VERIFY of an error", nfsv4.NFS4ERR_INVAL, append(file, verify(with(nfsv4.FATTR4_RDATTR_ERROR, 0)))},
		{"VERIFY of a time to be set", nfsv4.NFS4ERR_INVAL, append(file, verify(with(nfsv4.FATTR4_TIME_ACCESS_SET, 0)))},
		{"NVERIFY of the same mode", nfsv4.NFS4ERR_SAME, append(file, nVerify(modeAttr(0o644)))},
		{"ACCESS of a kind that none is", nfsv4.NFS4ERR_INVAL, append(file, access(0x41))},
	})
	c.as(1001, 1).refuses([]refusal{
		{"SETATTR of another's mode", nfsv4.NFS4ERR_PERM, append(file, setAttr(anonymous, modeAttr(0o777)))},
		{"SETATTR of another's size", nfsv4.NFS4ERR_ACCESS, append(file, setAttr(anonymous, sizeAttr(0)))},
	})
	res := c.do(okay, append(file, access(0x3f))...)[2].(*nfsv4.NfsResop4_OP_ACCESS).Opaccess.(*nfsv4.Access4res_NFS4_OK).Resok4
	if want := uint32(nfsv4.ACCESS4_READ | nfsv4.ACCESS4_MODIFY | nfsv4.ACCESS4_EXTEND); res.Supported != 0x3f || res.Access != want {
		t.Errorf("ACCESS returned %+v, want %#x of 0x3f", res, want)
	}
}

func TestAttributesAreSet(t *testing.T) {
	c := start(t)
	c.furnish()
	file := []op{root, lookup("f")}
	times := attrs{numbers: []int{nfsv4.FATTR4_TIME_ACCESS_SET, nfsv4.FATTR4_TIME_MODIFY_SET}}
	times.values.Uint32(uint32(nfsv4.SET_TO_SERVER_TIME4))
	times.values.Uint32(uint32(nfsv4.SET_TO_CLIENT_TIME4))
	times.values.Uint64(12)
	times.values.Uint32(34)
	modified := attrs{numbers: []int{nfsv4.FATTR4_TIME_MODIFY}}
	modified.values.Uint64(12)
	modified.values.Uint32(34)
	owner := attrs{numbers: []int{nfsv4.FATTR4_OWNER, nfsv4.FATTR4_OWNER_GROUP}}
	owner.values.String("1001")
	owner.values.String("7")
	super := c.as(0, 1)
	for _, set := range []nfsv4.Fattr4{times.encode(), owner.encode(), modeAttr(0o4711)} {
		res := super.do(okay, append(file, setAttr(anonymous, set))...)[2].(*nfsv4.NfsResop4_OP_SETATTR).Opsetattr
		if !reflect.DeepEqual(append(res.Attrsset, make([]uint32, 3-len(res.Attrsset))...), set.Attrmask) {
			t.Errorf("SETATTR set %x, want %x", res.Attrsset, set.Attrmask)
		}
	}
	for _, want := range []nfsv4.Fattr4{modified.encode(), owner.encode(), modeAttr(0o4711)} {
		c.do(okay, append(file, &nfsv4.NfsArgop4_OP_VERIFY{Opverify: nfsv4.Verify4args{ObjAttributes: want}})...)
	}
}

// Newer Linux clients add GET_DIR_DELEGATION to GETATTR, and take an error for that of the whole call.
func TestThereAreNoDelegations(t *testing.T) {
	c := start(t)
	res := c.do(okay, root, &nfsv4.NfsArgop4_OP_GET_DIR_DELEGATION{}, getAttr(nfsv4.FATTR4_TYPE))[1].(*nfsv4.NfsResop4_OP_GET_DIR_DELEGATION)
	got := res.OpgetDirDelegation.(*nfsv4.GetDirDelegation4res_NFS4_OK).GddrResNonFatal4
	if _, unavailable := got.(*nfsv4.GetDirDelegation4resNonFatal_GDD4_UNAVAIL); !unavailable {
		t.Errorf("GET_DIR_DELEGATION returned %+v", got)
	}
	c.furnish()
	for wants, reason := range map[uint32]nfsv4.WhyNoDelegation4{
		nfsv4.OPEN4_SHARE_ACCESS_WANT_NO_DELEG: nfsv4.WND4_NOT_WANTED, nfsv4.OPEN4_SHARE_ACCESS_WANT_CANCEL: nfsv4.WND4_CANCELLED,
		nfsv4.OPEN4_SHARE_ACCESS_WANT_READ_DELEG: nfsv4.WND4_NOT_SUPP_FTYPE, nfsv4.OPEN4_SHARE_ACCESS_WANT_ANY_DELEG: nfsv4.WND4_NOT_SUPP_FTYPE,
	} {
		res := c.do(okay, root, opening("f", forReading|wants))[1].(*nfsv4.NfsResop4_OP_OPEN).Opopen.(*nfsv4.Open4res_NFS4_OK).Resok4
		if got := res.Delegation.(*nfsv4.OpenDelegation4_OPEN_DELEGATE_NONE_EXT).OdWhynone.GetOndWhy(); got != reason {
			t.Errorf("a client that wants %#x gets no delegation because of %v, want %v", wants, got, reason)
		}
	}
	const later = nfsv4.OPEN4_SHARE_ACCESS_WANT_SIGNAL_DELEG_WHEN_RESRC_AVAIL | nfsv4.OPEN4_SHARE_ACCESS_WANT_PUSH_DELEG_WHEN_UNCONTENDED
	c.do(okay, root, opening("f", forReading|nfsv4.OPEN4_SHARE_ACCESS_WANT_READ_DELEG|later))
	c.do(nfsv4.NFS4ERR_BAD_STATEID, root, claiming(&nfsv4.OpenClaim4_CLAIM_DELEGATE_CUR{}))
	c.do(nfsv4.NFS4ERR_BAD_STATEID, root, claiming(&nfsv4.OpenClaim4_CLAIM_DELEG_CUR_FH{}))
	c.do(nfsv4.NFS4ERR_RECLAIM_BAD, root, claiming(&nfsv4.OpenClaim4_CLAIM_DELEGATE_PREV{}))
	c.do(nfsv4.NFS4ERR_RECLAIM_BAD, root, claiming(&nfsv4.OpenClaim4_CLAIM_DELEG_PREV_FH{}))
}
