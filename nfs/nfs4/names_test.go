package nfs4_test

import (
	"strings"
	"testing"

	"github.com/buildbarn/go-xdr/pkg/protocols/nfsv4"
)

// badNames are names that no entry can have, by the status that they get (RFC 8881 §14.5, §18.13).
var badNames = map[string]code{
	"": nfsv4.NFS4ERR_INVAL, ".": nfsv4.NFS4ERR_BADNAME, "..": nfsv4.NFS4ERR_BADNAME, "a/b": nfsv4.NFS4ERR_BADNAME,
	strings.Repeat("n", 256): nfsv4.NFS4ERR_NAMETOOLONG, strings.Repeat("n", 5000): nfsv4.NFS4ERR_NAMETOOLONG,
}

func TestNoOperationTakesABadName(t *testing.T) {
	c := start(t)
	c.furnish()
	for name, want := range badNames {
		short := name[:min(len(name), 5)]
		c.refuses([]refusal{
			{"LOOKUP " + short, want, []op{root, lookup(name)}},
			{"SECINFO " + short, want, []op{root, secInfo(name)}},
			{"CREATE " + short, want, []op{root, mkdir(name)}},
			{"REMOVE " + short, want, []op{root, remove(name)}},
			{"LINK " + short, want, []op{root, lookup("f"), save, root, link(name)}},
			{"RENAME from " + short, want, []op{root, save, rename(name, "new")}},
			{"RENAME to " + short, want, []op{root, save, rename("f", name)}},
			{"OPEN " + short, want, []op{root, opening(name, forReading)}},
			{"OPEN to create " + short, want, []op{root, creating(name, guarded(modeAttr(0o644)))}},
		})
	}
}

func TestNamesAreRefusedWithTheRightStatus(t *testing.T) {
	c := start(t)
	c.furnish()
	device := &nfsv4.Createtype4_NF4BLK{Devdata: nfsv4.Specdata4{Specdata1: 8}}
	regular := &nfsv4.Createtype4_default{Type: nfsv4.NF4REG}
	c.refuses([]refusal{
		{"LOOKUP of nothing", nfsv4.NFS4ERR_NOENT, []op{root, lookup("none")}},
		{"LOOKUP in a file", nfsv4.NFS4ERR_NOTDIR, []op{root, lookup("f"), lookup("x")}},
		{"LOOKUP in a symbolic link", nfsv4.NFS4ERR_SYMLINK, []op{root, lookup("l"), lookup("x")}},
		{"LOOKUPP from a file", nfsv4.NFS4ERR_NOTDIR, []op{root, lookup("f"), up}},
		{"LOOKUPP from the root", nfsv4.NFS4ERR_NOENT, []op{root, up}},
		{"CREATE of a name that exists", nfsv4.NFS4ERR_EXIST, []op{root, mkdir("f")}},
		{"CREATE of a regular file", nfsv4.NFS4ERR_BADTYPE, []op{root, create("new", regular, nfsv4.Fattr4{})}},
		{"CREATE of a device by a user", nfsv4.NFS4ERR_PERM, []op{root, create("new", device, nfsv4.Fattr4{})}},
		{"CREATE in a file", nfsv4.NFS4ERR_NOTDIR, []op{root, lookup("f"), mkdir("new")}},
		{"CREATE of a link without target", nfsv4.NFS4ERR_INVAL, []op{root, symlink("new", "")}},
		{"REMOVE of nothing", nfsv4.NFS4ERR_NOENT, []op{root, remove("none")}},
		{"REMOVE in a file", nfsv4.NFS4ERR_NOTDIR, []op{root, lookup("f"), remove("x")}},
		{"REMOVE of a directory that is not empty", nfsv4.NFS4ERR_NOTEMPTY, []op{root, remove("d")}},
		{"RENAME of nothing", nfsv4.NFS4ERR_NOENT, []op{root, save, rename("none", "new")}},
		{"RENAME of a directory over a file", nfsv4.NFS4ERR_EXIST, []op{root, save, rename("closed", "f")}},
		{"RENAME of a file over a directory", nfsv4.NFS4ERR_EXIST, []op{root, save, rename("f", "closed")}},
		{"RENAME over a directory that is not empty", nfsv4.NFS4ERR_NOTEMPTY, []op{root, save, rename("closed", "d")}},
		{"RENAME into itself", nfsv4.NFS4ERR_INVAL, []op{root, save, lookup("d"), lookup("x"), rename("d", "new")}},
		{"RENAME from a file", nfsv4.NFS4ERR_NOTDIR, []op{root, lookup("f"), save, root, rename("x", "new")}},
		{"RENAME to a file", nfsv4.NFS4ERR_NOTDIR, []op{root, save, lookup("f"), rename("d", "new")}},
		{"LINK to a directory", nfsv4.NFS4ERR_ISDIR, []op{root, lookup("d"), save, root, link("new")}},
		{"LINK of a name that exists", nfsv4.NFS4ERR_EXIST, []op{root, lookup("f"), save, root, link("d")}},
		{"LINK in a file", nfsv4.NFS4ERR_NOTDIR, []op{root, lookup("f"), save, link("new")}},
		{"READLINK of a file", nfsv4.NFS4ERR_WRONG_TYPE, []op{root, lookup("f"), &nfsv4.NfsArgop4_OP_READLINK{}}},
		{"READLINK of a directory", nfsv4.NFS4ERR_WRONG_TYPE, []op{root, &nfsv4.NfsArgop4_OP_READLINK{}}},
		{"SECINFO of nothing", nfsv4.NFS4ERR_NOENT, []op{root, secInfo("none")}},
		{"SECINFO in a file", nfsv4.NFS4ERR_NOTDIR, []op{root, lookup("f"), secInfo("x")}},
		{"SECINFO_NO_NAME above the root", nfsv4.NFS4ERR_NOENT, []op{root, &nfsv4.NfsArgop4_OP_SECINFO_NO_NAME{OpsecinfoNoName: nfsv4.SECINFO_STYLE4_PARENT}}},
		{"GETFH after SECINFO", nfsv4.NFS4ERR_NOFILEHANDLE, []op{root, secInfo("f"), getFH}},
		{"GETFH after SECINFO_NO_NAME", nfsv4.NFS4ERR_NOFILEHANDLE, []op{root, &nfsv4.NfsArgop4_OP_SECINFO_NO_NAME{}, getFH}},
	})
	c.as(1001, 1).refuses([]refusal{
		{"LOOKUP in another's closed directory", nfsv4.NFS4ERR_ACCESS, []op{root, lookup("closed"), lookup("x")}},
		{"LOOKUPP from another's closed directory", nfsv4.NFS4ERR_ACCESS, []op{root, lookup("closed"), up}},
		{"SECINFO in another's closed directory", nfsv4.NFS4ERR_ACCESS, []op{root, lookup("closed"), secInfo("x")}},
		{"CREATE in another's directory", nfsv4.NFS4ERR_ACCESS, []op{root, lookup("d"), mkdir("new")}},
		{"REMOVE in another's directory", nfsv4.NFS4ERR_ACCESS, []op{root, lookup("d"), remove("x")}},
		{"RENAME in another's directory", nfsv4.NFS4ERR_ACCESS, []op{root, lookup("d"), save, rename("x", "y")}},
		{"LINK in another's directory", nfsv4.NFS4ERR_ACCESS, []op{root, lookup("f"), save, root, lookup("d"), link("new")}},
	})
}

func TestNamesChange(t *testing.T) {
	c := start(t)
	c.furnish()
	res := c.do(okay, root, lookup("l"), &nfsv4.NfsArgop4_OP_READLINK{})
	if got := res[2].(*nfsv4.NfsResop4_OP_READLINK).Opreadlink.(*nfsv4.Readlink4res_NFS4_OK).Resok4.Link; string(got) != "f" {
		t.Errorf("READLINK = %q, want f", got)
	}
	before := c.attr(nfsv4.FATTR4_CHANGE, root)
	res = c.do(okay, root, lookup("f"), save, root, link("again"))
	info := res[4].(*nfsv4.NfsResop4_OP_LINK).Oplink.(*nfsv4.Link4res_NFS4_OK).Resok4.Cinfo
	if after := c.attr(nfsv4.FATTR4_CHANGE, root); !info.Atomic || info.Before != before || info.After != after || before == after {
		t.Errorf("LINK says %+v of a directory whose change attribute went from %d to %d", info, before, after)
	}
	if n := c.attr(nfsv4.FATTR4_NUMLINKS, root, lookup("f")); n != 2 {
		t.Errorf("%d links, want 2", n)
	}
	c.do(okay, root, save, lookup("d"), rename("again", "moved"))
	res = c.do(okay, root, save, rename("f", "f"))
	if info := res[2].(*nfsv4.NfsResop4_OP_RENAME).Oprename.(*nfsv4.Rename4res_NFS4_OK).Resok4.SourceCinfo; info.Before != info.After {
		t.Errorf("RENAME of a name to itself changed the directory: %+v", info)
	}
	c.do(okay, root, lookup("d"), lookup("moved"))
	if above := c.handle(root, lookup("d"), up); string(above) != string(c.handle(root)) {
		t.Error("LOOKUPP from a directory of the root does not lead to the root")
	}
	c.do(okay, root, lookup("d"), remove("x"), remove("moved"))
	c.do(okay, root, remove("d"), remove("f"), remove("l"), remove("p"))
}

func TestEveryOperationNeedsItsHandles(t *testing.T) {
	c := start(t)
	none := nfsv4.NFS4ERR_NOFILEHANDLE
	for _, o := range []op{
		getFH, save, back, up, lookup("f"), remove("f"), mkdir("d"), secInfo("f"), access(1), getAttr(nfsv4.FATTR4_SIZE), read(bypass, 0, 1),
		write(bypass, 0, "x"), setAttr(bypass, modeAttr(0)), opening("f", forReading), closing(anonymous), downgrade(anonymous, 1, 0),
		locking(anonymous, "o", nfsv4.READ_LT, 0, 1), lockTest("o", nfsv4.READ_LT, 0, 1), unlocking(anonymous, 0, 1), &nfsv4.NfsArgop4_OP_READDIR{},
		&nfsv4.NfsArgop4_OP_READLINK{}, &nfsv4.NfsArgop4_OP_COMMIT{}, &nfsv4.NfsArgop4_OP_VERIFY{}, &nfsv4.NfsArgop4_OP_NVERIFY{},
		&nfsv4.NfsArgop4_OP_SECINFO_NO_NAME{}, &nfsv4.NfsArgop4_OP_GET_DIR_DELEGATION{}, link("f"), rename("f", "g"),
	} {
		c.do(none, o)
	}
	c.do(none, root, rename("f", "g"))
	c.do(none, root, link("f"))
}

func TestHandlesAreChecked(t *testing.T) {
	c := start(t)
	c.furnish()
	fh := c.handle(root, lookup("f"))
	foreign := append([]byte{}, fh...)
	foreign[0] ^= 1
	for name, bad := range map[string][]byte{"empty": {}, "short": fh[:23], "long": append(fh[:24:24], 0)} {
		t.Run(name, func(*testing.T) { c.do(nfsv4.NFS4ERR_BADHANDLE, putFH(bad)) })
	}
	c.do(nfsv4.NFS4ERR_STALE, putFH(foreign)) // the cluster was made anew
	c.do(okay, root, remove("f"))
	c.do(nfsv4.NFS4ERR_STALE, putFH(fh))
	c.do(nfsv4.NFS4ERR_STALE, putFH(fh), getAttr(nfsv4.FATTR4_SIZE))
	c.do(nfsv4.NFS4ERR_STALE, putFH(fh), getFH)
	c.do(nfsv4.NFS4ERR_STALE, putFH(append([]byte("to export"), make([]byte, 16)...)))
	if public := c.handle(&nfsv4.NfsArgop4_OP_PUTPUBFH{}); string(public) != string(c.handle(root)) {
		t.Error("the public handle is not the root's")
	}
}
