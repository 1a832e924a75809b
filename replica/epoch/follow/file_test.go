package follow_test

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"go.uber.org/goleak"

	"bfsd/internal/test/chaintest"
	"bfsd/internal/test/tier"
	"bfsd/replica/epoch"
	"bfsd/replica/epoch/follow"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var quiet = follow.Log(slog.New(slog.DiscardHandler))

// moved returns a cluster whose replicas were replaced in turn.
func moved(t testing.TB, epochs int) *chaintest.History {
	h := chaintest.New(t)
	for i := range epochs {
		h.Replace(i % 4)
	}
	return h
}

func open(h *chaintest.History, file int, path string, options ...follow.Option) *follow.Keeper {
	k, err := follow.Open(h.In(file), path, options...)
	h.Must(err)
	return k
}

func lines(links ...*epoch.Link) (text []byte) {
	for _, l := range links {
		text = append(append(text, l.Encode()...), '\n')
	}
	return text
}

func expectChain(t *testing.T, k *follow.Keeper, number, missing uint64) {
	t.Helper()
	if c := k.Chain(); c.Epoch() != number || c.Missing() != missing {
		t.Errorf("the chain leads from epoch %d to %d, want %d to %d", c.Missing(), c.Epoch(), missing, number)
	}
}

// A reader sees what a kill of the writers would leave at that moment.
func TestASharedChainIsAlwaysWholeAndNeverShrinks(t *testing.T) {
	tier.Slow(t)
	h, path := moved(t, 8), filepath.Join(t.TempDir(), "new", "chain")
	late := open(h, 0, path)
	var writers sync.WaitGroup
	for i := range 4 {
		k := open(h, 0, path)
		writers.Go(func() {
			for _, l := range h.Links[:8-i] {
				err := k.Adopt(l)
				text, _ := os.ReadFile(path)
				if n := bytes.Count(text, []byte("\n")); err != nil || uint64(n) < l.Change.Epoch || !bytes.Equal(text, lines(h.Links[:n]...)) {
					t.Errorf("after link %d the file has %d lines: %v", l.Change.Epoch, n, err)
				}
			}
		})
	}
	writers.Wait()
	h.Must(late.Adopt(h.Links[0]))
	expectChain(t, open(h, 0, path), 8, 0)
}

func TestAStoredChainFitsTheFileOfAnyEpoch(t *testing.T) {
	h, path := moved(t, 5), filepath.Join(t.TempDir(), "chain")
	h.Must(os.WriteFile(path, nil, 0o600)) // the first writer was killed
	expectChain(t, open(h, 0, path), 0, 0)
	h.Must(os.WriteFile(path, lines(h.Links[:2]...), 0o600))
	for file := range 3 {
		expectChain(t, open(h, file, path), 2, 0)
	}
	k := open(h, 4, path)
	h.Must(k.Adopt(h.Links[4]))
	expectChain(t, open(h, 4, path), 5, 4)
	h.Must(k.Adopt(h.Links[3]))
	h.Must(k.Adopt(h.Links[2]))
	expectChain(t, open(h, 0, path), 5, 0)
}

func TestABadStoredChainStopsAReplicaAndWarnsAClient(t *testing.T) {
	h := moved(t, 3)
	whole := lines(h.Links...)
	for name, tt := range map[string]struct {
		text []byte
		says string
		good uint64
	}{
		"cut":     {whole[:len(whole)-9], "line 3", 2},
		"edited":  {bytes.Replace(whole, []byte(`"sequence":256`), []byte(`"sequence":257`), 1), "signature", 1},
		"gap":     {lines(h.Links[0], h.Links[2]), "does not follow epoch 1", 1},
		"foreign": {lines(moved(t, 1).Links...), "its own directory", 0},
	} {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "chain")
			h.Must(os.WriteFile(path, tt.text, 0o600))
			if _, err := follow.Open(h.In(0), path); err == nil || !strings.Contains(err.Error(), tt.says) || !strings.Contains(err.Error(), path) {
				t.Errorf("got %v, want the file and %q", err, tt.says)
			}
			var log bytes.Buffer
			k := open(h, 0, path, follow.BestEffort(), follow.Log(slog.New(slog.NewTextHandler(&log, nil))))
			expectChain(t, k, tt.good, 0)
			if !strings.Contains(log.String(), tt.says) {
				t.Errorf("the log lacks %q: %s", tt.says, &log)
			}
			h.Must(k.Adopt(h.Links[tt.good]))
			expectChain(t, k, tt.good+1, 0)
		})
	}
}

func TestAReplicaLeavesNoEpochBeforeTheLinkIsStored(t *testing.T) {
	h, path := moved(t, 1), filepath.Join(t.TempDir(), "chain")
	k := open(h, 0, path, quiet)
	left := k.Left(0)
	h.Must(os.Mkdir(path, 0o700))
	if k.Adopt(h.Links[0]) == nil {
		t.Error("a link was stored in a directory's place")
	}
	select {
	case <-left:
		t.Error("it has left the epoch")
	default:
	}
	h.Must(os.Remove(path))
	h.Must(k.Adopt(h.Links[0]))
	<-left
	<-k.Left(0)
}
