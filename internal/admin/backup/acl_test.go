package backup

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"os/exec"
	"path/filepath"
	"testing"

	"bfsd/fsstate"
	"bfsd/internal/core/fsop"
	"bfsd/internal/test/prereq"
	"bfsd/internal/test/tier"
)

// aclFor returns a list of mode 0750 that lets so many users read.
func aclFor(users uint32) *fsop.ACL {
	entries := []fsop.ACLEntry{{Tag: fsop.ACLOwner, Perm: 7}, {Tag: fsop.ACLOwningGroup, Perm: 1}, {Tag: fsop.ACLMask, Perm: 5}, {Tag: fsop.ACLOther}}
	for i := range users {
		entries = append(entries, fsop.ACLEntry{Tag: fsop.ACLUser, ID: 2_000_000_000 + i, Perm: 4})
	}
	return new(fsop.NewACL(entries...))
}

func TestListsComeBackAndTarUnpacksThem(t *testing.T) {
	tier.Slow(t)
	b, dir := newBuild(t), t.TempDir()
	b.fs.Raise(fsstate.RulesNewest)
	sparse, team := b.file(b.root(), "sparse", 0o644, nil), b.mkdir(b.root(), "team", 0o755)
	b.write(sparse, 1<<20, []byte("end"))
	b.do(&fsstate.Link{Object: sparse, Dir: b.root(), Name: "link"})
	b.do(&fsstate.Mknod{Dir: b.root(), Name: "fifo", Type: fsstate.TypeFIFO, Set: fsstate.SetAttrs{ACL: aclFor(1)}})
	b.set(sparse, fsstate.SetAttrs{ACL: aclFor(1)})
	b.file(team, "older", 0o755, nil)
	b.set(team, fsstate.SetAttrs{DefaultACL: aclFor(1)})
	b.file(team, "newer", 0o777, []byte("text"))
	data := archive(t, b.fs)
	if got, err := read(data); err != nil || got.State.Root() != b.fs.Root() {
		t.Fatalf("another state came back: %v", err)
	}
	if _, err := read(bytes.Replace(data, []byte("0:r--"), []byte("0:rwx"), 1)); err == nil {
		t.Error("an archive is accepted from which tar would take other rights")
	}

	cmd := exec.CommandContext(t.Context(), prereq.Program(t, "tar"), "--acls", "-xpf", "-", "-C", dir)
	cmd.Stdin = bytes.NewReader(data)
	if out, err := cmd.CombinedOutput(); err != nil || len(out) > 0 {
		t.Fatalf("tar: %v: %s", err, out)
	}
	const none, list = "user::rwx\ngroup::r-x\nother::r-x\n\n", "user::rwx\nuser:2000000000:r--\ngroup::--x\nmask::r-x\nother::---\n\n"
	for _, tc := range []struct{ path, which, want string }{
		{"sparse", "--access", list},
		{"link", "--access", list},
		{"fifo", "--access", list},
		{"team", "--access", none},
		{"team", "--default", list},
		{"team/older", "--access", none},
		{"team/newer", "--access", list},
	} {
		got, err := exec.CommandContext(t.Context(), prereq.Program(t, "getfacl"), "-cEn", tc.which, filepath.Join(dir, filesPath, tc.path)).Output()
		if err != nil || string(got) != tc.want {
			t.Errorf("getfacl %s %s: %v\n%s", tc.which, tc.path, err, got)
		}
	}
}

// Earlier releases accept only the bytes that they would write. The sum is from a build without lists.
func TestABackupWithoutListsKeepsItsBytes(t *testing.T) {
	const want = "65ff56714853c68f97568566bd7b8c4498a385133aa959d964ede04bbcab2067"
	b := everything(t)
	b.fs.Raise(fsop.RulesXattrs)
	b.do(&fsstate.SetXattr{Object: b.root(), Name: "tag", Value: []byte("blue")})
	if got := fmt.Sprintf("%x", sha256.Sum256(archive(t, b.fs))); got != want {
		t.Errorf("the archive has the sum %s", got)
	}
	if b.fs.Raise(fsstate.RulesNewest); bytes.Contains(archive(t, b.fs), []byte("SCHILY.acl")) {
		t.Error("at the newest level it has records of lists")
	}
}
