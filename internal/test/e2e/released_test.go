package e2e

import (
	"archive/tar"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"github.com/klauspost/compress/zstd"

	"bfsd/internal/admin/membership"
	"bfsd/internal/client/nfsclient"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/releases"
	"bfsd/internal/test/tier"
	"bfsd/nfs/nfs3"
	"bfsd/replica/config"
)

// testdata/released/README.md says what each release has left for these tests.

var addressInConfig = regexp.MustCompile(`(?m)^((?:peer|nfs|status) = ')[0-9.]+:`)

// copyPrivate copies a directory, with files that only their owner can read and write.
func copyPrivate(t testing.TB, released, dir string) {
	t.Helper()
	kit.Must(t, os.CopyFS(dir, os.DirFS(released)))
	err := filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		return os.Chmod(path, 0o600)
	})
	kit.Must(t, err)
}

// copyReleased copies a released cluster. The replicas get another address.
func copyReleased(t testing.TB, released, dir, host string) {
	t.Helper()
	copyPrivate(t, released, dir)
	file := filepath.Join(dir, "cluster.toml")
	kit.Write(t, file, addressInConfig.ReplaceAllString(kit.Read(t, file), "${1}"+host+":"), 0o600)
}

// pythonBytes writes a string as Python writes bytes, without the b.
func pythonBytes(s string) string {
	quote := byte('\'')
	if strings.Contains(s, "'") && !strings.Contains(s, `"`) {
		quote = '"'
	}
	b := []byte{quote}
	for _, c := range []byte(s) {
		switch {
		case c == quote || c == '\\':
			b = append(b, '\\', c)
		case c == '\n':
			b = append(b, `\n`...)
		case c == '\t':
			b = append(b, `\t`...)
		case c == '\r':
			b = append(b, `\r`...)
		case c < ' ' || c > '~':
			b = fmt.Appendf(b, `\x%02x`, c)
		default:
			b = append(b, c)
		}
	}
	return string(append(b, quote))
}

// list describes a file and everything below it, one line each: type, mode, owner, links, size, mtime, what it holds, path.
func list(t *testing.T, c *nfsclient.Client, node nfs3.FH, a *nfs3.Fattr, path string) []string {
	t.Helper()
	size, content := "-", "-"
	var below []string
	switch a.Type {
	case nfs3.TypeReg:
		data, err := c.ReadFile(t.Context(), node)
		if err != nil {
			t.Fatalf("%s: %v", path, err)
		}
		size, content = fmt.Sprint(a.Size), fmt.Sprintf("%x", sha256.Sum256(data))
	case nfs3.TypeSymlink:
		link, err := c.ReadLink(t.Context(), node)
		if err != nil {
			t.Fatalf("%s: %v", path, err)
		}
		size, content = fmt.Sprint(a.Size), "->"+pythonBytes(link.Target)
	case nfs3.TypeBlock, nfs3.TypeChar:
		content = fmt.Sprintf("dev%d,%d", a.Rdev.Major, a.Rdev.Minor)
	case nfs3.TypeDir:
		entries, err := c.ReadDirAll(t.Context(), node)
		if err != nil {
			t.Fatalf("%s: %v", path, err)
		}
		for _, e := range entries {
			if e.Name == "." || e.Name == ".." {
				continue
			}
			found, err := c.Lookup(t.Context(), node, e.Name)
			if err != nil {
				t.Fatalf("%s/%s: %v", path, e.Name, err)
			}
			below = append(below, list(t, c, found.Object, found.Attr, strings.TrimPrefix(path+"/"+e.Name, "./"))...)
		}
	case nfs3.TypeSocket, nfs3.TypeFIFO: // the attributes are all there is
	}
	letter := map[nfs3.FileType]string{
		nfs3.TypeReg: "-", nfs3.TypeDir: "d", nfs3.TypeBlock: "b", nfs3.TypeChar: "c", nfs3.TypeSymlink: "l", nfs3.TypeSocket: "s", nfs3.TypeFIFO: "p",
	}[a.Type]
	mtime := uint64(a.Mtime.Sec)*1e9 + uint64(a.Mtime.Nsec)
	return append(below, fmt.Sprintf("%s %04o %d:%d %d %s %d %s %s", letter, a.Mode, a.UID, a.GID, a.Nlink, size, mtime, content, pythonBytes(path)))
}

// release is what a released version has stored and shown.
type release struct{ dir, commit string }

// storedBy unpacks the data of a release, for one test.
func storedBy(t *testing.T, commit string) release {
	t.Helper()
	archive := filepath.Join("testdata", "released", commit+".tar.zst")
	return release{filepath.Join(unpack(t, archive), "data"), commit}
}

// unpack returns a temporary directory with the files of an archive.
func unpack(t testing.TB, archive string) string {
	t.Helper()
	file, err := os.Open(archive)
	kit.Must(t, err)
	defer file.Close()
	plain, err := zstd.NewReader(file, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(false))
	kit.Must(t, err)
	defer plain.Close()
	dir, entries := t.TempDir(), tar.NewReader(plain)
	for {
		h, err := entries.Next()
		if errors.Is(err, io.EOF) {
			return dir
		}
		kit.Must(t, err)
		path := filepath.Join(dir, h.Name)
		if h.Typeflag == tar.TypeDir {
			kit.Must(t, os.MkdirAll(path, 0o700))
			continue
		}
		content, err := io.ReadAll(entries)
		kit.Must(t, err)
		kit.Must(t, os.WriteFile(path, content, 0o600))
	}
}

// members is what bfsd member list has shown; zero for a release without epochs.
func (r release) members(t *testing.T) (l membership.Listing) {
	t.Helper()
	r.decode(t, "members.json", &l)
	return l
}

// decode reads a JSON file, if the release has it. Each of its fields must still exist.
func (r release) decode(t *testing.T, name string, into any) {
	t.Helper()
	decoder := json.NewDecoder(strings.NewReader(r.file(t, name)))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(into); err != nil && !errors.Is(err, io.EOF) {
		t.Fatalf("%s: %v", name, err)
	}
}

// file returns the content of a file beside the cluster, or "" if the release has none.
func (r release) file(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(r.dir, "..", name))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		t.Fatal(err)
	}
	return strings.TrimSpace(string(text))
}

// compareFiles compares a directory and everything below it with one of the release's listings.
func (r release) compareFiles(t *testing.T, c *nfsclient.Client, dir nfs3.FH, listing string) {
	t.Helper()
	attr, err := c.GetAttr(t.Context(), dir)
	kit.Must(t, err)
	want, got := strings.Split(r.file(t, listing), "\n"), list(t, c, dir, &attr.Attr, ".")
	slices.Sort(want)
	slices.Sort(got)
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("%s (-then +now):\n%s", listing, diff)
	}
}

// snapshotList is the part of bfsd snapshot list --json that every later release must repeat.
type snapshotList struct {
	Bytes     uint64
	Schedule  map[string]uint64
	Snapshots []struct {
		Name      string
		TakenMs   uint64 `json:"taken_ms"`
		Bytes     uint64
		Scheduled bool
	}
}

func (r release) compareSnapshots(t *testing.T, c *nfsclient.Client, root nfs3.FH, listed string) {
	t.Helper()
	var want, got snapshotList
	kit.Must(t, json.Unmarshal([]byte(r.file(t, "snapshots.json")), &want), json.Unmarshal([]byte(listed), &got))
	if diff := cmp.Diff(want, got); diff != "" || len(want.Snapshots) == 0 {
		t.Errorf("the list of %d snapshots (-then +now):\n%s", len(want.Snapshots), diff)
	}
	for _, snapshot := range want.Snapshots {
		dir := root
		for _, name := range []string{".snapshot", snapshot.Name} {
			found, err := c.Lookup(t.Context(), dir, name)
			if err != nil {
				t.Fatalf("looking up %s: %v", name, err)
			}
			dir = found.Object
		}
		r.compareFiles(t, c, dir, "listing-"+snapshot.Name+".txt")
	}
}

var publicKeyInText = regexp.MustCompile(`bfsd-public-\S+`)

// compareMembers compares the replicas, and the keys of the clients.
func (r release) compareMembers(t *testing.T, c *changing) {
	t.Helper()
	c.types("wait")
	then := r.members(t)
	if diff := cmp.Diff(then, c.expect(then.Epoch, len(then.Replicas))); diff != "" {
		t.Errorf("the members (-then +now):\n%s", diff)
	}
	c.types("key show", publicKeyInText.FindAllString(r.file(t, "keys.txt"), -1)...)
}

// compareAuditLog looks for each change that the release has shown, in the same order.
func (r release) compareAuditLog(t *testing.T, s *harness.Site, file string) {
	t.Helper()
	then := r.file(t, "history.jsonl")
	if then == "" {
		return
	}
	want, got := changesIn(t, then), changesIn(t, s.Run("audit", "log", "--json", "--config", file))
	got = got[:min(len(got), len(want))] // later ones may follow
	for _, change := range want {
		if change["gateway_id"] != nil && !r.isCopiedTo(t, file) { // a restored cluster has other members
			change["gateway_removed"] = true
		}
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("the audit log (-then +now):\n%s", diff)
	}
}

// isCopiedTo reports whether a cluster.toml is of the release's own cluster.
func (r release) isCopiedTo(t *testing.T, file string) bool {
	t.Helper()
	then, err := config.Load(filepath.Join(r.dir, "cluster.toml"))
	kit.Must(t, err)
	now, err := config.Load(file)
	kit.Must(t, err)
	return now.ID == then.ID
}

// changesIn parses the output of bfsd audit log --json, whose times are in the local zone.
func changesIn(t *testing.T, lines string) (changes []map[string]any) {
	t.Helper()
	for line := range strings.Lines(lines) {
		var change map[string]any
		kit.Must(t, json.Unmarshal([]byte(line), &change))
		when, err := time.Parse(time.RFC3339Nano, fmt.Sprint(change["time"]))
		kit.Must(t, err)
		change["time"] = when
		changes = append(changes, change)
	}
	return changes
}

// compareMachines uses the release's certificates at its gateway "second".
func compareMachines(t *testing.T, c *cluster) {
	t.Helper()
	policy := c.bfsd("export-policy show")
	if !strings.Contains(policy, "'desk'") { // the data of 0.7 have only its certificate
		policy += "\n[[export]]\npath = '/docs'\nfront_ends = ['second']\nmachines = ['desk']\n"
		c.bfsd("export-policy set", kit.Write(t, filepath.Join(t.TempDir(), "policy.toml"), policy, 0o644))
	}
	c.nfs = c.Addr(harness.FreePort(t))
	c.startGateway(hub)
	second := hubCluster{cluster: c}
	kit.Must(t, second.write("desk", "/docs"))
	if second.write("gone", "/docs") == nil {
		t.Error("the revoked machine can write")
	}
}

// imported makes a cluster of a backup or mirror, with the gateways and machines that its exports name.
func (r release) imported(t *testing.T, source string) (dir string) {
	t.Helper()
	flags := []string{"--trust", filepath.Join(r.dir, "cluster.toml")}
	if strings.Contains(r.file(t, "policy.toml"), "'second'") {
		flags = append(flags, "--gateways", "gateway,second")
	}
	if strings.Contains(r.file(t, "policy.toml"), "'desk'") {
		flags = append(flags, "--machines", "desk")
	}
	return harness.ImportCluster(t, source, flags...)
}

// compare starts the cluster in dir, and compares it with what the release has shown.
func (r release) compare(t *testing.T, s *harness.Site, dir string) {
	t.Helper()
	file := filepath.Join(dir, "cluster.toml")
	_, addr := harness.StartUpUnshared(s, dir)
	root, c := s.MountLibrary(addr)
	r.compareFiles(t, c, root, "listing.txt")
	r.compareAuditLog(t, s, file)
	u := &cluster{Site: s, dir: dir}
	r.compareExports(t, u)
	if r.commit != firstRelease && s.Status(dir).Files().ComputableHandles {
		t.Error("the replicas ask for new handles, although release 0.1 has made no file")
	}
	if r.file(t, "snapshots.json") == "" {
		return
	}
	r.compareSnapshots(t, c, root, s.Run("snapshot", "list", "--json", "--config", file))
	if r.file(t, "quotas.json") != "" { // the new feature level counts the directories again
		u.awaitNewestLevel()
		u.quotas()
	}
	if then, now := r.file(t, "quotas.txt"), s.Run("quota", "show", "--config", file); !slices.Equal(tableRows(now), tableRows(then)) {
		t.Errorf("the quotas are\n%s\nand were\n%s", now, then)
	}
	r.compareDirQuotas(t, u)
	if r.commit == lastRelease || tier.Third() { // they double the test's time
		u.awaitNewestLevel()
		u.bfsd("quota set --dir /docs --max-bytes 1GiB")
		r.compareRestores(t, u, c, root)
		r.compareQuotaOfDocs(t, u)
	}
}

// compareExports compares the export policy with the release's, whose entries without machines were
// for everybody. They are now for each front end's own host, but on a network only once an operator
// has decided, which it then does.
func (r release) compareExports(t *testing.T, u *cluster) {
	t.Helper()
	_, then, _ := strings.Cut(r.file(t, "policy.toml"), "\n") // a decision has another version
	now := u.bfsd("export-policy show")
	if u.Network != nil {
		says(t, now, forEverybody)
		now = strings.ReplaceAll(now, forEverybody, "")
		u.keepGuests()
	} else if strings.Contains(now, forEverybody) {
		t.Errorf("exports are still for everybody:\n%s", now)
	}
	if !r.isCopiedTo(t, u.config()) { // the restore has named desk, which was among everybody
		now = strings.ReplaceAll(now, "machines = ['desk', '127.0.0.0/8', '::1/128']\n", "")
	}
	if !strings.Contains(now, then) {
		t.Errorf("the exports are\n%s\nand were\n%s", now, then)
	}
}

// compareDirQuotas compares the release's quotas with what it has shown, and with the files.
func (r release) compareDirQuotas(t *testing.T, u *cluster) {
	t.Helper()
	if r.file(t, "quotas.json") == "" {
		return
	}
	var then, now map[string]any
	r.decode(t, "quotas.json", &then)
	u.decode("quota show", &now)
	showsSnapshots := strings.Contains(r.file(t, "quotas.json"), "snapshot_bytes") // from release 0.11 on
	added := cmpopts.IgnoreMapEntries(func(key string, _ any) bool { return key == "snapshot_bytes" && !showsSnapshots })
	if diff := cmp.Diff(then, now, added); diff != "" {
		t.Errorf("the quotas (-then +now):\n%s", diff)
	}
	for _, dir := range []string{"/many", "/team", "/team/one"} {
		u.quotaEqualsDu(dir)
	}
}

// compareQuotaOfDocs checks the quota of /docs, where one file has older hard links in the root. That
// file counts for the first of its exports, and there for the most deeply nested quota.
func (r release) compareQuotaOfDocs(t *testing.T, u *cluster) {
	t.Helper()
	if strings.Contains(r.file(t, "policy.toml"), "path = '/docs'") {
		u.quotaEqualsDu("/docs") // which counts the file in the root, too
		return
	}
	inodes := len(regexp.MustCompile(`(?m) 'docs(/.*)?'$`).FindAllString(r.file(t, "listing.txt"), -1))
	if quota := u.quotaOf("/docs"); quota.Files != uint64(inodes) {
		t.Errorf("the quota is %+v, but /docs has %d inodes", quota, inodes)
	}
}

// compareRestores returns to each of the release's snapshots, and then undoes that.
func (r release) compareRestores(t *testing.T, u *cluster, c *nfsclient.Client, root nfs3.FH) {
	t.Helper()
	undo := undoName.FindString(u.bfsd("snapshot restore first /"))
	r.compareFiles(t, c, root, "listing-first.txt")
	for _, to := range [][2]string{{"second", "listing-second.txt"}, {undo, "listing.txt"}} {
		u.bfsd("snapshot restore", to[0], "/")
		r.compareFiles(t, c, root, to[1])
	}
}

// Every later release opens what an earlier one has stored, whole.
func TestWhatAReleaseStoredOpensWhole(t *testing.T) {
	takeTurn(t)
	t.Run(lastRelease, func(t *testing.T) { storedBy(t, lastRelease).clusterOpensWhole(t) })
}

func TestAReleasesBackupOpensWhole(t *testing.T) {
	tier.Check(t)
	takeTurn(t)
	storedBy(t, lastRelease).backupOpensWhole(t)
}

func TestWhatAnOlderReleaseStoredOpensWhole(t *testing.T) {
	tier.Check(t)
	takeTurn(t)
	for _, commit := range releases.Commits() {
		if commit != lastRelease {
			t.Run(commit, func(t *testing.T) {
				r := storedBy(t, commit)
				t.Run("cluster", r.clusterOpensWhole)
				t.Run("backup", r.backupOpensWhole)
			})
		}
	}
}

func (r release) clusterOpensWhole(t *testing.T) {
	s, changed := harness.Local(t), r.members(t).Epoch > 0
	if changed {
		s = harness.NewSite(t) // the addresses of a later epoch are signed, so they must stay
	}
	c := newChanging(newCluster(s))
	copyReleased(t, r.dir, c.dir, s.Host())
	r.compare(t, s, c.dir)
	if changed {
		r.compareMembers(t, c)
	}
	if r.file(t, "data/machine-desk/machine.crt") != "" {
		compareMachines(t, c.cluster)
	}
}

func (r release) backupOpensWhole(t *testing.T) {
	r.compare(t, harness.Local(t), r.imported(t, filepath.Join(r.dir, "..", "backup.tar")))
}

// tableRows returns the rows of some quota tables as awk sees them, without the headings, and
// without the column that release 0.11 has added.
func tableRows(tables string) (rows []string) {
	const added = "IN SNAPSHOTS"
	column := -1
	for line := range strings.Lines(strings.TrimSpace(tables)) {
		if strings.Contains(strings.ToLower(line), "at most") {
			column = strings.Index(line, added)
			continue
		}
		if column >= 0 && column < len(line) {
			line = line[:column] + line[min(column+len(added), len(line)):]
		}
		rows = append(rows, strings.Join(strings.Fields(line), " "))
	}
	return rows
}
