package auditlog

import (
	"errors"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/inodes"
	"bfsd/fsstate/internal/layout"
	"bfsd/fsstate/internal/member"
	"bfsd/internal/base/tree"
)

const (
	// ChunkBytes is what each chunk counts for.
	ChunkBytes = 2048
	// chunkMax bounds its records: the tree would give a longer value the memory of a whole page.
	chunkMax = tree.PageMin - 1
)

var (
	headKey   = tree.Key{Hi: layout.AuditLogTag}
	noticeKey = tree.Key{Hi: layout.AuditLogTag, Lo: 1}
	lastKey   = tree.Key{Hi: layout.LockTag - 1, Lo: ^uint64(0)}
)

func sourceKey(id fsop.Source) tree.Key { return tree.Key{Hi: layout.AuditLogTag + 1, Lo: uint64(id)} }

func chunkKey(id fsop.Source, index uint64) tree.Key {
	return tree.Key{Hi: layout.AuditLogTag + 2 + uint64(id), Lo: index}
}

// View reads the audit log of a state. Head is always what the tree has; the zero value if nothing.
type View struct {
	inodes.View
	Head    *fsop.AuditLogHead
	Members *member.Roster
}

// Table changes the audit log.
type Table struct {
	Keys    layout.Part
	State   *inodes.State // read-only, like Members
	Members *member.Roster
	Head    *fsop.AuditLogHead
	buffer  []byte
}

// View is valid until the next change.
func (t *Table) View() View {
	return View{inodes.View{Reader: t.Keys.Reader(), State: t.State}, t.Head, t.Members}
}

// Load reads the head from a tree.
func Load(r tree.Reader) (h fsop.AuditLogHead, err error) {
	b, exists := r.Get(headKey)
	if exists && (fsop.DecodeAll(b, &h) != nil || !h.Settings.Valid()) {
		return h, errors.New("invalid settings of the history")
	}
	return h, nil
}

// Use puts valid settings in force.
func (t *Table) Use(s fsop.AuditLogSettings) {
	t.Head.Settings = s
	t.putHead()
}

func (t *Table) putHead() { t.Keys.Put(headKey, fsop.AppendValue(nil, t.Head)) }

// source has the chunks from first up to next. The other fields are as in fsop.AuditLogSource.
type source struct {
	id                          fsop.Source
	first, next, dropped, until uint64
	name                        string
}

func parseSource(id fsop.Source, b []byte) source {
	s, numbers := source{id: id}, min(len(b), 4*8)
	layout.ParseNumbers(b[:numbers], &s.first, &s.next, &s.dropped, &s.until)
	s.name = string(b[numbers:])
	return s
}

func (t *Table) putSource(s source) {
	t.Keys.Put(sourceKey(s.id), append(layout.AppendNumbers(nil, &s.first, &s.next, &s.dropped, &s.until), s.name...))
}

func (v View) sources(yield func(source) bool) {
	v.Scan(sourceKey(0), sourceKey(fsop.SourceLast), func(k tree.Key, b []byte) bool { return yield(parseSource(fsop.Source(k.Lo), b)) })
}

// chunk returns a chunk and its newest record.
func (v View) chunk(id fsop.Source, index uint64) (chunk string, newest fsop.Record) {
	b, _ := v.Get(chunkKey(id, index))
	chunk = string(b)
	newest.Cut(new(chunk))
	return chunk, newest
}

func (v View) member(id fsop.Source) *fsop.Member {
	if v.Members.Settings == nil || id >= fsop.SourceCommands {
		return nil
	}
	return v.Members.Settings.Member(fsop.FrontEnd(id))
}

// Add records a change of the current operation.
func (t *Table) Add(id fsop.Source, r fsop.Record) {
	r.Number, r.Time = uint64(t.State.Last), t.State.WallTime()
	if !t.Head.Settings.On {
		noted := t.Head.Version > 0 && t.lose(id, &r)
		if noted {
			t.putHead()
		}
		return
	}
	b, _ := t.Keys.Get(sourceKey(id))
	s := parseSource(id, b)
	if t.repeats(&r, s) {
		return
	}
	var newest fsop.Record
	chunk, _ := t.Keys.Get(chunkKey(id, s.next-1))
	fsop.CutRecord(&newest, chunk)
	t.buffer = r.Append(t.buffer[:0])
	if len(chunk) > 0 && len(t.buffer)+len(chunk) <= chunkMax && newest.Time/fsop.Day == r.Time/fsop.Day {
		t.buffer = append(t.buffer, chunk...)
		t.Keys.Put(chunkKey(id, s.next-1), t.buffer)
		return
	}
	if m := t.View().member(id); m != nil {
		s.name = m.Name
	}
	t.Keys.Put(chunkKey(id, s.next), t.buffer)
	s.next++
	t.putSource(s)
	t.shrink(1)
}

// lose notes in the head that a change has no record, if older records would otherwise get wrong
// paths. The caller must then store the head.
func (t *Table) lose(id fsop.Source, r *fsop.Record) (noted bool) {
	if r.Change > fsop.Replaced || (r.Change == fsop.Made && id != fsop.SourceRestores) {
		return false
	}
	t.Head.Lost = max(t.Head.Lost, r.Number)
	if r.MovesDirectory(id) {
		t.Head.Moved = max(t.Head.Moved, r.Number)
	}
	return true
}
