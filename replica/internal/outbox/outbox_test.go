package outbox

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"bfsd/internal/test/crashdisk"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
	"bfsd/replica/pbft"
	"bfsd/replica/store"
	"bfsd/replica/wire"
)

// journal records each sent frame and how many log records were durable at that moment.
type journal struct {
	t  *testing.T
	fs *crashdisk.Disk

	mu   sync.Mutex
	sent []string
}

func (j *journal) send(_ wire.Principal, frame []byte) {
	durable := 0
	if j.fs != nil { // what a power cut at this moment would leave
		s, err := store.Open(store.Options{Dir: "store", Durability: store.Disk, FS: j.fs.CrashClone(vfs.CrashCloneCfg{})})
		if err != nil {
			j.t.Error(err)
			return
		}
		defer s.Close()
		records, err := s.Records()
		if err != nil {
			j.t.Error(err)
		}
		durable = len(records)
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	j.sent = append(j.sent, fmt.Sprintf("%s with %d records durable", frame, durable))
}

func (j *journal) all() []string {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.sent
}

func TestAFrameLeavesOnlyAfterTheRecordsBeforeItAreDurable(t *testing.T) {
	fs := crashdisk.New()
	s, err := store.Open(store.Options{Dir: "store", Durability: store.Disk, FS: fs})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	j := &journal{t: t, fs: fs}
	o := New(s, j.send, func(err error) { t.Error(err) }, nil)
	for i := range 20 {
		if _, err := o.Record(pbft.Persist{Seq: wire.Seq(i + 1), Record: []byte("record")}); err != nil {
			t.Fatal(err)
		}
		o.Frame(wire.Principal{Role: wire.RoleReplica, ID: 1}, fmt.Appendf(nil, "frame %d", i+1))
		o.Flush()
	}
	o.Close()
	sent := j.all()
	if len(sent) != 20 {
		t.Fatalf("%d frames left, want 20", len(sent))
	}
	for i, what := range sent {
		var frame, durable int
		if _, err := fmt.Sscanf(what, "frame %d with %d records durable", &frame, &durable); err != nil {
			t.Fatal(err)
		}
		if frame != i+1 || durable < frame {
			t.Errorf("%s: want frame %d, with at least as many records", what, i+1)
		}
	}
}

func TestInMemoryFramesLeaveAtOnce(t *testing.T) {
	j := &journal{t: t}
	o := New(nil, j.send, func(err error) { t.Error(err) }, nil)
	if _, err := o.Record(pbft.Persist{Seq: 1, Record: []byte("record")}); err != nil {
		t.Fatal(err)
	}
	o.Frame(wire.Principal{Role: wire.RoleReplica, ID: 1}, []byte("frame"))
	if got := j.all(); len(got) != 1 {
		t.Errorf("before any flush %q left, want the frame", got)
	}
	o.Close()
}

func TestNothingLeavesOnceTheLogCannotBeWritten(t *testing.T) {
	broken := errors.New("the disk is gone")
	var writes errorfs.Toggle
	writes.Injector = errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileSync || op.Kind == errorfs.OpFileSyncData || op.Kind == errorfs.OpFileWrite {
			return broken
		}
		return nil
	})
	j := &journal{t: t}
	failed := make(chan string, 1)
	fail := func(why string) {
		select {
		case failed <- why:
		default:
		}
	}
	stop := make(chan struct{})
	s, err := store.Open(store.Options{
		Dir: "store", Durability: store.Disk, FS: errorfs.Wrap(vfs.NewMem(), &writes),
		Fatal: func(err error) { fail(err.Error()); <-stop }, // must not return while the test runs: a real process would have exited
	})
	if err != nil {
		t.Fatal(err)
	}
	o := New(s, j.send, func(err error) { fail(err.Error()) }, nil)
	writes.On()
	if _, err := o.Record(pbft.Persist{Seq: 1, Record: []byte("record")}); err != nil {
		t.Fatal(err)
	}
	o.Frame(wire.Principal{Role: wire.RoleReplica, ID: 1}, []byte("depends on the log"))
	o.Flush()
	if why := <-failed; why == "" {
		t.Error("the failure has no reason")
	}
	if got := j.all(); len(got) != 0 {
		t.Errorf("%q was sent although the log was not written", got)
	}
}

// Records and frames that wait for a slow disk are bounded in bytes, because a single flush may
// hold many large requests.
func TestTheOutboxHoldsABoundedNumberOfBytes(t *testing.T) {
	tier.Long(t)
	const size = 8 << 20 // of each record, and of each frame
	var slow errorfs.Toggle
	hung := make(chan struct{})
	slow.Injector = errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileSync || op.Kind == errorfs.OpFileSyncData {
			<-hung
		}
		return nil
	})
	s, err := store.Open(store.Options{Dir: "store", Durability: store.Disk, FS: errorfs.Wrap(vfs.NewMem(), &slow)})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	var sent atomic.Int64
	o := New(s, func(wire.Principal, []byte) { sent.Add(1) }, func(err error) { t.Error(err) }, nil)
	slow.On()
	const flushes = 10
	var flushed atomic.Int64
	done := make(chan struct{})
	go func() {
		defer close(done)
		for i := range flushes {
			if _, err := o.Record(pbft.Persist{Seq: wire.Seq(i + 1), Record: make([]byte, size)}); err != nil {
				t.Error(err)
			}
			frame := make([]byte, size)
			for to := range uint32(3) { // one frame for three receivers
				o.Frame(wire.Principal{Role: wire.RoleReplica, ID: to}, frame)
			}
			o.Flush()
			o.mu.Lock()
			held := o.held
			o.mu.Unlock()
			if held > outboxBytes {
				t.Errorf("%d bytes wait for the disk, want %d at most", held, outboxBytes)
			}
			flushed.Add(1)
		}
	}()
	for flushed.Load() < outboxBytes/(2*size)-1 { // poll: nothing announces it
		time.Sleep(time.Millisecond)
	}
	close(hung)
	<-done
	o.Close()
	if n := sent.Load(); n != 3*flushes {
		t.Errorf("%d frames left, want %d", n, 3*flushes)
	}
	if o.held != 0 {
		t.Errorf("%d bytes are still counted", o.held)
	}
}

func TestWhatMakesALazyRecordDurable(t *testing.T) {
	tier.Slow(t)
	record := func(o *Outbox, bytes int, lazy bool) {
		_, err := o.Record(pbft.Persist{Seq: 1, Record: make([]byte, bytes), Lazy: lazy})
		kit.Must(t, err)
	}
	for name, k := range map[string]struct {
		next            func(*Outbox)
		durable, stored int
	}{
		"not a flush":    {(*Outbox).Flush, 0, 1},
		"not a question": {func(o *Outbox) { o.Syncing() }, 0, 1},
		"another record": {func(o *Outbox) { record(o, 1, false) }, 2, 2},
		"a waiter":       {func(o *Outbox) { o.Then(func() {}) }, 1, 1},
		"too many bytes": {func(o *Outbox) { record(o, lazyBytes, true) }, 2, 2},
	} {
		j := &journal{t: t, fs: crashdisk.New()}
		s, err := store.Open(store.Options{Dir: "store", Durability: store.Disk, FS: j.fs})
		kit.Must(t, err)
		o := New(s, j.send, func(err error) { t.Error(err) }, nil)
		record(o, 1, true)
		o.Frame(wire.Principal{}, []byte("vote"))
		k.next(o)
		o.Frame(wire.Principal{}, []byte("next"))
		o.Flush()
		o.Close()
		j.send(wire.Principal{}, []byte("end"))
		want := fmt.Sprintf("[vote with 0 records durable next with %d records durable end with %d records durable]", k.durable, k.stored)
		if got := fmt.Sprint(j.all()); got != want {
			t.Errorf("%s: %s, want %s", name, got, want)
		}
		kit.Must(t, s.Close())
	}
}
