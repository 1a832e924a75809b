package e2e

import (
	"archive/tar"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/klauspost/compress/zstd"
	"golang.org/x/sync/errgroup"

	"bfsd/fsstate/fsop"
	"bfsd/internal/client/nfsclient"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/releases"
	"bfsd/internal/test/testbin"
	"bfsd/nfs/nfs3"
	"bfsd/nfs/nlm"
	"bfsd/replica/config"
)

// recorder makes a killedSample. It runs only the release's programs.
type recorder struct {
	*cluster
	release string // the program of the replicas and the commands
	level   fsop.FeatureLevel
	root    nfs3.FH
	client  *nfsclient.Client

	mu    sync.Mutex
	calls bytes.Buffer // calls.txt
}

// laggard is the replica that is killed one checkpoint before the others.
const laggard = 3

var viewChangeTimeout = regexp.MustCompile(`view_change_timeout_ms = \d+`)

// position is how far a replica is, as the status of every release shows it.
type position struct {
	View, Stable, Committed, Executed uint64
	Root                              string
}

func programOf(t *testing.T, number string) string {
	return testbin.Commit(t, releases.Commit(number))
}

// record writes the sample's archive.
func (k killedSample) record(t *testing.T) {
	r := &recorder{cluster: onPrivateLoopback(t), release: programOf(t, k.release)}
	sample := t.TempDir()
	r.dir, r.program = filepath.Join(sample, "data"), r.release
	r.command("init", "--dir", r.dir, "--hosts", "127.0.0.1,127.0.0.1,127.0.0.1,127.0.0.1", "--max-bytes", fmt.Sprint(2<<20))
	r.level = fsop.FeatureLevel(r.file().FeatureLevel)
	settings := kit.Read(t, r.config())
	patient := viewChangeTimeout.ReplaceAllString(settings, "view_change_timeout_ms = 30000") // replica 0 stays the primary
	kit.Write(t, r.config(), patient, 0o600)
	for id := range r.file().N() {
		r.startReplica(id)
	}
	r.command("wait", "--config", r.config())
	r.program = programOf(t, k.gateway)
	r.startGateway(config.FirstGateway)
	r.root, r.client = r.MountLibrary(r.nfs)

	behind := r.logDisputedCalls("early", 1000)
	r.running[laggard].Kill()
	ahead := r.logDisputedCalls("late", 2000)
	listing := r.listDisputed(t, r.client, r.root)
	r.killDuringWrites()
	t.Logf("killed replica %d at %+v, and the others after %+v", laggard, behind, ahead)

	kit.Write(t, r.config(), settings, 0o600)
	kit.Write(t, filepath.Join(sample, "listing.txt"), strings.Join(listing, "\n")+"\n", 0o600)
	kit.Write(t, filepath.Join(sample, "calls.txt"), r.calls.String(), 0o600)
	pack(t, sample, k.archive())
}

func (r *recorder) command(args ...string) {
	r.T.Helper()
	kit.Output(r.T, r.Program(r.T.Context(), r.release, args...))
}

// settled waits until the replicas that run have committed the same batches.
func (r *recorder) settled() (up []position) {
	r.T.Helper()
	harness.Await(r.T, "the replicas to agree", func() bool {
		var report struct{ Replicas []position }
		out, _ := r.Program(r.T.Context(), r.release, "status", "--json", "--config", r.config()).Output() // fails without the laggard
		r.must(json.Unmarshal(out, &report))
		up = nil
		for id, p := range report.Replicas {
			select {
			case <-r.running[id].Ended:
			default:
				up = append(up, p)
			}
		}
		return up[0].Root != "" && up[0].Committed == up[0].Executed && len(slices.Compact(slices.Clone(up))) == 1
	}, func() string { return fmt.Sprintf("%+v", up) })
	return up
}

// passCheckpoint orders batches until a new checkpoint is stable, and returns it.
func (r *recorder) passCheckpoint() uint64 {
	interval := r.file().Tunables.CheckpointInterval
	executed := r.settled()[0].Executed
	for range interval - executed%interval {
		_, err := r.client.SetAttr(r.T.Context(), r.root, nfs3.Sattr{Mode: new(uint32(0o755))}, nil)
		r.must(err)
	}
	next := executed - executed%interval + interval
	harness.Await(r.T, "a stable checkpoint", func() bool { return r.settled()[0].Stable >= next }, func() string { return fmt.Sprint(r.settled()) })
	return next
}

// logDisputedCalls makes calls whose results depend on the feature level, in a new directory. They
// follow the last checkpoint, so only the logs have them.
func (r *recorder) logDisputedCalls(name string, uid uint32) position {
	checkpoint := r.passCheckpoint()
	dir := r.mkdir(r.client, place{fh: r.root}, name, 0o777)
	owner, guest := r.client.As(uid, uid), r.client.As(uid+1, uid+1)
	r.tryRights(dir, owner, guest)
	r.tryLocks(dir)
	r.writeInParallel(dir)
	if r.level >= fsop.LevelQuotas {
		r.tryQuota(dir, uid, guest)
	}
	if r.level >= fsop.LevelRestore {
		r.tryRestore(dir)
	}
	if r.level >= fsop.LevelDirQuotas {
		r.tryRestoredQuota(dir)
	}
	r.trySpace(dir)
	up := r.settled()
	if up[0].Stable != checkpoint || up[0].View != 0 {
		r.T.Fatalf("the replicas are at %+v, want view 0, and the calls in the log after checkpoint %d", up, checkpoint)
	}
	return up[0]
}

// place is a file or directory. Its handle is nil if its creation was refused.
type place struct {
	fh   nfs3.FH
	path string
}

// note adds an answer to calls.txt, and reports whether it is a success.
func (r *recorder) note(call, path string, err error) bool {
	r.T.Helper()
	status, answered := nfsclient.Status(err)
	if !answered {
		r.T.Fatalf("%s %s: %v", call, path, err)
	}
	fmt.Fprintln(&r.calls, call, path, status)
	return err == nil
}

func (r *recorder) mkdir(c *nfsclient.Client, dir place, name string, mode uint32) place {
	made, err := c.Mkdir(r.T.Context(), dir.fh, name, nfs3.Sattr{Mode: &mode})
	r.note(callCreate, path.Join(dir.path, name), err)
	return place{made.Object, path.Join(dir.path, name)}
}

func (r *recorder) create(c *nfsclient.Client, dir place, name string, mode uint32) place {
	made, err := c.Create(r.T.Context(), dir.fh, name, nfs3.Guarded, nfs3.Sattr{Mode: &mode})
	r.note(callCreate, path.Join(dir.path, name), err)
	return place{made.Object, path.Join(dir.path, name)}
}

// write reports whether all bytes were written.
func (r *recorder) write(c *nfsclient.Client, file place, offset uint64, size int) bool {
	data := bytes.Repeat([]byte(file.path), size)[:size]
	wrote, err := c.Write(r.T.Context(), file.fh, offset, data, nfs3.Unstable)
	return r.note(fmt.Sprintf("write:%d+%d/%d", offset, wrote.Count, size), file.path, err) && int(wrote.Count) == size
}

func (r *recorder) tryRights(dir place, owner, guest *nfsclient.Client) {
	ctx := r.T.Context()
	r.create(guest, r.mkdir(owner, dir, "own", 0o755), "intruder", 0o644)

	file := r.create(owner, dir, "write-only", 0o622)
	r.write(owner, file, 0, 100)
	_, err := guest.Create(ctx, dir.fh, "write-only", nfs3.Unchecked, nfs3.Sattr{Size: new(uint64(0))})
	r.note("create-again", file.path, err) // refused from fsop.LevelAccess on
}

// tryLocks locks a file twice for one process, which is two owners before fsop.LevelLocks, and
// then for another process.
func (r *recorder) tryLocks(dir place) {
	file := r.create(r.client, dir, "locked", 0o666)
	for i, process := range []uint32{1, 1, 2} {
		lock := nlm.Lock{Caller: "desk", FH: file.fh, OH: []byte{byte(i)}, SVID: process, Length: uint64(1 + i)}
		var res nlm.Res
		r.callLockManager(nlm.ProcLock, &nlm.LockArgs{Exclusive: true, Lock: lock, State: 1}, &res)
		fmt.Fprintln(&r.calls, "lock", file.path, res.Status)
	}
}

// writeInParallel has writes of one file in flight together. A gateway then names the earlier ones in
// each request: that of 0.9 by an fsop.Pipeline, and later ones by an fsop.Order.
func (r *recorder) writeInParallel(dir place) {
	const writes, size = 6, 5000
	file := r.create(r.client, dir, "parallel", 0o644)
	data := bytes.Repeat([]byte(file.path), size)[:size]
	var all errgroup.Group
	for i := range uint64(writes) {
		all.Go(func() error {
			_, err := r.client.Write(r.T.Context(), file.fh, i*size, data, nfs3.Unstable)
			return err
		})
	}
	r.note("parallel-writes", file.path, all.Wait())
}

// tryQuota works in the directory of a user who is above the quota.
func (r *recorder) tryQuota(dir place, uid uint32, guest *nfsclient.Client) {
	owner := r.client.As(uid, uid)
	team := r.mkdir(owner, dir, "team", 0o777)
	file := r.create(owner, team, "report", 0o644)
	r.write(owner, file, 0, 64<<10)
	limit := "--max-bytes"
	if r.level < fsop.LevelDirQuotas {
		limit = "--bytes"
	}
	r.command("quota", "set", "--user", fmt.Sprint(uid), limit, "32KiB", "--config", r.config())

	r.create(owner, team, "owners", 0o644)
	r.create(guest, team, "guests", 0o644) // refused before fsop.LevelSpace
	_, err := owner.SetAttr(r.T.Context(), file.fh, nfs3.Sattr{Size: new(uint64(0))}, nil)
	r.note("truncate", file.path, err)
	r.write(owner, file, 0, 64<<10) // refused or cut short before fsop.LevelReplace
}

// tryRestore copies a file out of a private directory. The copy is private from fsop.LevelToday on.
func (r *recorder) tryRestore(dir place) {
	file := r.create(r.client, r.mkdir(r.client, dir, "private", 0o700), "letter", 0o644)
	r.write(r.client, file, 0, 100)
	r.command("snapshot", "create", dir.path, "--config", r.config())
	r.command("snapshot", "restore", dir.path, "/"+file.path, "--to", "/"+dir.path+"/copy", "--config", r.config())
	r.note(callCreate, dir.path+"/copy", nil)
}

// tryRestoredQuota writes to a restored directory, which has its quota again from fsop.LevelHeld on.
func (r *recorder) tryRestoredQuota(dir place) {
	volume, snapshot := "/"+r.mkdir(r.client, dir, "volume", 0o777).path, dir.path+"-volume"
	r.command("quota", "set", "--dir", volume, "--max-bytes", "32KiB", "--config", r.config())
	r.command("snapshot", "create", snapshot, "--config", r.config())
	_, err := r.client.Rmdir(r.T.Context(), dir.fh, "volume")
	r.must(err)
	r.command("snapshot", "restore", snapshot, volume, "--config", r.config())
	back, err := r.client.Lookup(r.T.Context(), dir.fh, "volume")
	r.must(err)
	user := r.client.As(3000, 3000)
	r.write(user, r.create(user, place{back.Object, volume[1:]}, "large", 0o644), 0, 64<<10)
}

// trySpace fills the file system, which has a reserve from fsop.LevelData on, and makes room again.
func (r *recorder) trySpace(dir place) {
	const step = 48 << 10
	ctx := r.T.Context()
	stat, err := r.client.FSStat(ctx, r.root)
	r.must(err)
	_, err = r.client.WriteFile(ctx, dir.fh, "ballast", bytes.Repeat([]byte{1}, int(stat.ABytes-6*step)), 0o644)
	r.must(err)
	file := r.create(r.client, dir, "last", 0o644)
	end := uint64(0)
	for r.write(r.client, file, end, step) {
		end += step
	}
	r.write(r.client, file, end+2*step, 100)
	_, err = r.client.Remove(ctx, dir.fh, "ballast")
	r.note("remove", dir.path+"/ballast", err)
}

// killDuringWrites kills the remaining processes while several writers wait for answers.
func (r *recorder) killDuringWrites() {
	const writers, enough = 4, 12
	dir := r.mkdir(r.client, place{fh: r.root}, "busy", 0o777)
	ctx, stop := context.WithCancel(r.T.Context())
	defer stop()
	confirmed, reached := 0, make(chan struct{})
	var all sync.WaitGroup
	for writer := range writers {
		all.Go(func() {
			for i := 0; ; i++ {
				name := fmt.Sprintf("%d-%d", writer, i)
				file := path.Join(dir.path, name)
				_, err := r.client.WriteFile(ctx, dir.fh, name, storedIn(file), 0o644)
				if err != nil {
					return
				}
				r.mu.Lock()
				r.note(callStore, file, nil)
				confirmed++
				if confirmed == enough {
					close(reached)
				}
				r.mu.Unlock()
			}
		})
	}
	harness.Receive(r.T, "confirmed writes", reached)
	for _, id := range []int{2, 1, 0} { // the primary goes on proposing
		r.running[id].Kill()
	}
	r.gateway.Kill()
	stop()
	all.Wait()
}

// pack is the reverse of unpack.
func pack(t *testing.T, dir, archive string) {
	t.Helper()
	var plain bytes.Buffer
	entries := tar.NewWriter(&plain)
	kit.Must(t, entries.AddFS(os.DirFS(dir)), entries.Close())
	if bytes.Contains(plain.Bytes(), []byte(dir)) {
		t.Fatalf("a file of the sample names %s", dir)
	}
	packer, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedBestCompression), zstd.WithWindowSize(1<<26))
	kit.Must(t, err)
	kit.Must(t, os.WriteFile(archive, packer.EncodeAll(plain.Bytes(), nil), 0o644))
}
