package rollout

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"bfsd/internal/base/terminal"
	"bfsd/internal/cluster/clusterdir"
	"bfsd/replica/config"
)

// The restored files may fill a replica's disk, and take hours to copy. So they go straight to the
// disk of the store, where the replica frees them as it loads them: see clusterdir/genesis.go.

func (d *deployment) genesisPath() string { return filepath.Join(d.dir, "genesis") }

// genesisName is that of the file on a host. It is also the name of the fact with its size.
func (d *deployment) genesisName() string { return clusterdir.OwnGenesisName(d.file.ID) }

// loadWasInterrupted reports whether a replica has parts of a store and of a genesis file, and so
// refuses to start.
func (d *deployment) loadWasInterrupted(m *member) bool {
	return m.votes() && m.host.has(d.interruptedFact()) && !d.answers(m)
}

// interruptedFact has the bytes that those parts take.
func (d *deployment) interruptedFact() string {
	return "interrupted-" + d.genesisName() + clusterdir.LoadingSuffix
}

func (d *deployment) answers(m *member) bool {
	return int(m.id) < len(d.report.Replicas) && d.report.Replicas[m.id].Up
}

// needsGenesis reports whether a replica must begin with the restored files, and lacks them.
func (d *deployment) needsGenesis(m *member) bool {
	if d.file.Genesis == nil || !m.votes() || d.file.Epoch.Number > 0 || m.host.has(d.genesisName()) {
		return false
	}
	if d.foreignCluster(m) != "" {
		return true
	}
	hasStore := m.host.has("store") && !d.loadWasInterrupted(m)
	canFetch := d.report.Verdict.Serves() && d.file.Durability != config.Memory
	return !hasStore && !m.host.has("genesis") && !canFetch
}

// receivedBytes is where a copy resumes: after the whole blocks that the host has.
func (d *deployment) receivedBytes(m *member) uint64 {
	part := max(m.host.number(d.genesisName()+clusterdir.PartSuffix), 0)
	return min(uint64(part), d.genesis) / copyBlock * copyBlock
}

// genesisSpace returns the free bytes that a replica's data disk needs for the restored files.
func (d *deployment) genesisSpace(m *member) uint64 {
	if !d.needsGenesis(m) {
		return 0
	}
	need := d.genesis - d.receivedBytes(m)
	if d.file.Durability != config.Memory {
		need += d.genesis / 32 // the store's index
	}
	if d.loadWasInterrupted(m) {
		need -= min(need, uint64(max(m.host.number(d.interruptedFact()), 0)))
	}
	return need
}

// copyGenesis sends what a host lacks of the file, and then declares it whole.
func (d *deployment) copyGenesis(m *member) error {
	size := strconv.FormatUint(d.genesis, 10)
	if _, err := d.world.step(m, "expect_genesis", d.genesisName(), size); err != nil {
		return err
	}
	if err := d.world.look(m); err != nil {
		return err
	}
	from := d.receivedBytes(m)
	if from > 0 {
		d.sayf(m, "resuming after %s", terminal.Size(from))
	}
	if err := d.world.sendGenesis(m, from); err != nil {
		return err
	}
	return d.do(m, "accept_genesis", d.genesisName(), size)
}

// copyBlock is how many bytes the host writes and syncs at a time. So the file's size tells what has
// arrived, even after a power cut, and no long sync follows the last byte.
const copyBlock = 4 << 20

// sendGenesis writes the file from an offset on, which is a multiple of copyBlock.
func (d *machines) sendGenesis(m *member, from uint64) error {
	var file *os.File
	err := AccessFiles(d.ctx, d.genesisPath(), d.Timeout, func() (err error) {
		file, err = os.Open(d.genesisPath())
		if err != nil {
			return err
		}
		_, err = file.Seek(int64(from), io.SeekStart)
		return err
	})
	if err != nil {
		return err
	}
	defer file.Close()
	part := m.host.get("genesis-dir") + "/" + d.genesisName() + clusterdir.PartSuffix
	write := func(w io.Writer) error {
		_, err := io.Copy(w, &progressReader{Reader: localFile{d, file}, run: d.deployment, member: m, done: from, shown: time.Now()})
		return err
	}
	// The replica's user owns that directory, so root follows no link in it.
	// Without notrunc, the dd of uutils cuts the file where it ends. One that has lost its connection
	// may end hours later, in the middle of the next copy.
	return d.stream(m, write, "setpriv", "--reuid=bfsd", "--regid=bfsd", "--clear-groups", "dd", "of="+part,
		fmt.Sprint("bs=", copyBlock), fmt.Sprint("seek=", from/copyBlock), "iflag=fullblock", "oflag=dsync", "conv=notrunc", "status=none")
}

// progressReader prints how much of the genesis file has been read.
type progressReader struct {
	io.Reader
	run    *deployment
	member *member
	done   uint64 // bytes
	shown  time.Time
}

func (r *progressReader) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	r.done += uint64(n)
	if time.Since(r.shown) >= progressInterval {
		r.shown = time.Now()
		r.run.sayf(r.member, "copied %s of %s", terminal.Size(r.done), terminal.Size(r.run.genesis))
	}
	return n, err
}
