package clusterdir

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"bfsd/internal/test/kit"
	"bfsd/replica/auth"
)

var restoredCluster = auth.ClusterID{1}

// consumeGenesis writes a replica's own genesis file into parent, and opens it.
func consumeGenesis(t *testing.T, dir, parent, content string) (*OwnGenesis, io.Reader) {
	t.Helper()
	kit.Write(t, filepath.Join(parent, OwnGenesisName(restoredCluster)), content, 0o600)
	g, err := FindOwnGenesis(dir, restoredCluster)
	kit.Must(t, err)
	t.Cleanup(g.Release)
	file, err := g.Consume()
	kit.Must(t, err)
	return g, file
}

func TestAGenesisFileIsFreedAsItIsRead(t *testing.T) {
	dir := t.TempDir()
	content := strings.Repeat("restored", 3*freeStep/8+1)
	g, file := consumeGenesis(t, dir, dir, content)
	read, err := io.ReadAll(file)
	if err != nil || !bytes.Equal(read, []byte(content)) {
		t.Fatalf("read %d other bytes: %v", len(read), err)
	}
	var stat syscall.Stat_t
	kit.Must(t, syscall.Stat(g.Path+LoadingSuffix, &stat))
	if runtime.GOOS == "linux" && stat.Blocks*512 >= freeStep {
		t.Errorf("it still takes %d bytes", stat.Blocks*512)
	}
	if _, err := g.Consume(); err == nil || !strings.Contains(err.Error(), "repeat bfsd deploy") {
		t.Errorf("a second pass: %v", err)
	}
	kit.Must(t, g.Remove())
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("%v is left: %v", left, err)
	}
}

func TestAnInterruptedLoadIsNoticed(t *testing.T) {
	for _, sub := range []string{".", "store"} {
		dir := t.TempDir()
		g, _ := consumeGenesis(t, dir, filepath.Join(dir, sub), "restored")
		if hasStore(dir) {
			t.Errorf("in %s: the file passes for a store", sub)
		}
		other, err := os.Open(g.Path + LoadingSuffix)
		kit.Must(t, err)
		if release, busy := tryLock(other); !busy {
			release()
			t.Errorf("in %s: bfsd deploy would take a running load for an interrupted one", sub)
		}
		g.Release()
		if _, err := FindOwnGenesis(dir, restoredCluster); err == nil || !strings.Contains(err.Error(), "repeat bfsd deploy") {
			t.Errorf("in %s: the next start: %v", sub, err)
		}
	}
}

func TestOnlyAWholeGenesisFileOfThisReplicaIsConsumed(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"genesis", OwnGenesisName(restoredCluster) + PartSuffix, OwnGenesisName(auth.ClusterID{2})} {
		kit.Write(t, filepath.Join(dir, name), "restored", 0o600)
	}
	if g, err := FindOwnGenesis(dir, restoredCluster); g != nil || err != nil {
		t.Errorf("found %+v: %v", g, err)
	}
}
