package store

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"bfsd/replica/wire"
)

// The high-water mark is a small file beside the database that says how far the log was durable. A log that ends before
// it was not torn by a crash: synced records are missing, and other replicas may rely on them.
//
// The mark is written after the log is synced, so no crash can make it claim too much. Syncing it before each message
// would double the cost of a vote, so it is synced within markSyncEvery. It therefore reveals every loss after a
// process ends in any way; after a power cut it may only miss records synced in the last moment. The view is synced
// before its message: views change rarely, and a replica that knows its last view rejoins sooner.
//
// The file holds two slots in different blocks, written alternately, so a torn write leaves one of them valid.

// mark is the content of a slot.
type mark struct {
	count  uint64   // number of updates; the slot with the higher one is newer
	store  [16]byte // identity of its store
	end    uint64   // records with lower numbers are durable
	stable wire.Seq // this checkpoint is durable
	view   wire.View
	doubt  bool
	epoch  uint64 // of the log and the view
}

const (
	markName  = "high-water"
	markMagic = "bfsd-hw1"
	markSize  = 8 + 8 + 16 + 8 + 8 + 8 + 1 + 8 // magic, fields, and 8 bytes of SHA-256
	slotSize  = 4096

	// The mark of a later epoch than 0 has that as one more field.
	epochMagic    = "bfsd-hw2"
	epochMarkSize = markSize + 8

	// markSyncEvery bounds how long a written mark stays unsynced. That adds at most a tenth to the
	// syncs from 100 changes a second on.
	markSyncEvery = 100 * time.Millisecond
)

func (m *mark) encode() []byte { return m.encodeIn(new([epochMarkSize]byte)) }

func (m *mark) encodeIn(room *[epochMarkSize]byte) []byte {
	b := room[:0]
	b = append(b, markMagic...)
	b = binary.BigEndian.AppendUint64(b, m.count)
	b = append(b, m.store[:]...)
	b = binary.BigEndian.AppendUint64(b, m.end)
	b = binary.BigEndian.AppendUint64(b, uint64(m.stable))
	b = binary.BigEndian.AppendUint64(b, uint64(m.view))
	doubt := byte(0)
	if m.doubt {
		doubt = 1
	}
	b = append(b, doubt)
	if m.epoch > 0 {
		copy(b, epochMagic)
		b = binary.BigEndian.AppendUint64(b, m.epoch)
	}
	sum := sha256.Sum256(b)
	return append(b, sum[:8]...)
}

// decodeMark is the inverse of encode; ok is false for invalid input.
func decodeMark(b []byte) (m mark, ok bool) {
	if len(b) != markSize && len(b) != epochMarkSize {
		return mark{}, false
	}
	m = mark{
		count: binary.BigEndian.Uint64(b[8:]), store: [16]byte(b[16:32]), end: binary.BigEndian.Uint64(b[32:]),
		stable: wire.Seq(binary.BigEndian.Uint64(b[40:])), view: wire.View(binary.BigEndian.Uint64(b[48:])), doubt: b[56] == 1,
	}
	if len(b) == epochMarkSize {
		m.epoch = binary.BigEndian.Uint64(b[57:])
	}
	if !bytes.Equal(m.encode(), b) { // which compares the magic and the checksum
		return mark{}, false
	}
	return m, true
}

// readMark reads the newest mark. whole: both slots are valid, so the view is the last one written, because it goes to
// both. ok is false if no slot is valid.
func readMark(fs vfs.FS, path string) (newest mark, whole, ok bool, err error) {
	f, err := fs.Open(path)
	if err != nil {
		return mark{}, false, false, err
	}
	defer f.Close()
	whole = true
	view := wire.View(0)
	for slot := range int64(2) {
		b := make([]byte, epochMarkSize)
		if _, err := f.ReadAt(b, slot*slotSize); passing(err) {
			return mark{}, false, false, err
		} else if err != nil && !errors.Is(err, io.EOF) {
			whole = false // treated like a torn block
			continue
		}
		if string(b[:8]) != epochMagic {
			b = b[:markSize]
		}
		m, valid := decodeMark(b)
		whole = whole && valid
		if !valid {
			continue
		}
		view = max(view, m.view)
		if !ok || m.count > newest.count {
			newest, ok = m, true
		}
	}
	newest.view = view
	return newest, whole, ok, nil
}

// highWater updates the file of the high-water mark.
type highWater struct {
	fail func(error) // called when a background sync fails

	mu      sync.Mutex
	file    vfs.File
	mark    mark
	encoded [epochMarkSize]byte
	pending *time.Timer   // will sync the last writes; nil: none planned
	syncing chan struct{} // closed at the end of the running sync; nil: none
	late    bool          // a mark was written during the running sync, which may miss it
	closed  bool
}

// createMark creates the file with m in both slots.
func createMark(fs vfs.FS, dir string, m mark, fail func(error)) (*highWater, error) {
	// Write a new file and rename it, so that a crash leaves the old one or the new one.
	path, fresh := fs.PathJoin(dir, markName), fs.PathJoin(dir, markName+".new")
	content := make([]byte, 2*slotSize)
	m.count++
	copy(content[slotSize*(m.count%2):], m.encode())
	m.count++
	copy(content[slotSize*(m.count%2):], m.encode())
	if err := writeFile(fs, fresh, content); err != nil {
		return nil, fmt.Errorf("creating %s: %w", fresh, err)
	}
	if err := fs.Rename(fresh, path); err != nil {
		return nil, fmt.Errorf("creating %s: %w", path, err)
	}
	if err := syncDir(fs, dir); err != nil {
		return nil, fmt.Errorf("making %s durable: %w", path, err)
	}
	return openMark(fs, dir, m, fail)
}

// openMark opens a file whose newest mark is m.
func openMark(fs vfs.FS, dir string, m mark, fail func(error)) (*highWater, error) {
	path := fs.PathJoin(dir, markName)
	f, err := fs.OpenReadWrite(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return nil, fmt.Errorf("opening %s: %w", path, err)
	}
	return &highWater{file: f, mark: m, fail: fail}, nil
}

func (h *highWater) view() wire.View {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.mark.view
}

// update changes the mark. If synced is set, it is durable in both slots before update returns.
func (h *highWater) update(synced bool, change func(*mark)) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	change(&h.mark)
	if !synced {
		if err := h.write(); err != nil {
			return err
		}
		h.late = h.syncing != nil
		h.plan()
		return nil
	}
	for range 2 {
		if err := h.write(); err != nil {
			return err
		}
		if err := h.file.SyncData(); err != nil {
			return fmt.Errorf("syncing the high-water mark: %w", err)
		}
	}
	return nil
}

// plan syncs soon, unless a sync is planned or runs.
func (h *highWater) plan() {
	if h.pending == nil && h.syncing == nil && !h.closed {
		h.pending = time.AfterFunc(markSyncEvery, h.syncWritten)
	}
}

// write stores the mark in the older slot.
func (h *highWater) write() error {
	h.mark.count++
	if _, err := h.file.WriteAt(h.mark.encodeIn(&h.encoded), slotSize*int64(h.mark.count%2)); err != nil {
		return fmt.Errorf("writing the high-water mark: %w", err)
	}
	return nil
}

// syncWritten syncs in the background, without blocking the next write.
func (h *highWater) syncWritten() {
	h.mu.Lock()
	h.pending = nil
	if h.closed || h.syncing != nil {
		h.mu.Unlock()
		return
	}
	done := make(chan struct{})
	h.syncing = done
	h.mu.Unlock()
	err := h.file.SyncData()
	h.mu.Lock()
	h.syncing = nil
	if h.late { // an idle group writes no next mark that would plan this
		h.late = false
		h.plan()
	}
	h.mu.Unlock()
	close(done)
	if err != nil {
		h.fail(fmt.Errorf("syncing the high-water mark: %w", err))
	}
}

func (h *highWater) close() error {
	h.mu.Lock()
	h.closed = true
	if h.pending != nil {
		h.pending.Stop()
	}
	syncing := h.syncing
	h.mu.Unlock()
	if syncing != nil {
		<-syncing
	}
	if err := errors.Join(h.file.SyncData(), h.file.Close()); err != nil {
		return fmt.Errorf("closing the high-water mark: %w", err)
	}
	return nil
}
