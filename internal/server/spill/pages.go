// Package spill is a temporary store, with which bfsd backup and bfsd fsck need no memory for a
// whole state. Pages stay where they are, in a backup or in a replica's store, or else go to a
// temporary file. The tree's index and the small pairs go to a temporary database.
//
// Start reading at [Pages].
package spill

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"

	"bfsd/internal/base/tree"
)

// Pages is an fsstate.PageStore and a tree.Scratch. Only one goroutine may use it.
type Pages struct {
	// OnlyNew says that Put replaces no page, which saves a search for each key that comes out of
	// order. If it does all the same, the old page keeps its space.
	OnlyNew bool

	*index
	file io.ReaderAt
	temp *temp  // file, if that is a temporary one
	tail []byte // its end that is not written yet
	buf  []byte
	last []byte // the highest key that Put has got

	packer *packer // nil before Pack

	spent     tree.Key // the first of the pages that Release has not freed yet
	spentMore uint64   // and their number
}

var _, _ tree.Scratch = (*Pages)(nil), Stopped{}

// The value of a pair in the database begins with one of these.
const (
	tagSmall  = iota // its bytes follow
	tagPlace         // its offset (8 bytes) and length (2) in the file
	tagPacked        // the same, of its compressed bytes
)

// together is how many pages are read, written or freed at a time.
const together = 64

// In returns Pages in a file that has them, with a temporary index.
func In(file io.ReaderAt, place Place) *Pages { return &Pages{index: newIndex(place), file: file} }

// Beside returns Pages in a temporary file.
func Beside(place Place) *Pages {
	t := &temp{dir: place.Dir()}
	return &Pages{index: newIndex(place), file: t, temp: t}
}

// Keep notes where the file has a page, or puts it into the temporary one. The tree stores shorter
// values by itself.
func (p *Pages) Keep(key, value []byte, at int64) error {
	if len(value) < tree.PageMin {
		return nil
	}
	if p.temp == nil {
		return p.set(prefixPair, key, placeValue(tagPlace, extent{at, int64(len(value))}))
	}
	if len(p.tail) >= together*tree.ValueMax {
		if err := p.flush(); err != nil {
			return err
		}
	}
	before := len(p.tail)
	at = p.temp.end + int64(before)
	if p.packer == nil {
		p.tail = append(append(p.tail, value...), make([]byte, tree.ValueMax-len(value))...)
		return p.set(prefixPair, key, placeValue(tagPlace, extent{at, int64(len(value))}))
	}
	p.tail = p.packer.encoder.EncodeAll(value, p.tail)
	size := len(p.tail) - before
	p.packer.count(len(value), size)
	return p.set(prefixPair, key, placeValue(tagPacked, extent{at, int64(size)}))
}

func (p *Pages) flush() error {
	if len(p.tail) == 0 {
		return nil
	}
	_, err := p.temp.append(p.tail)
	p.tail = p.tail[:0]
	if err != nil {
		return err
	}
	return nil
}

// Put implements tree.Writer. Only a temporary file takes pages so.
func (p *Pages) Put(key, value []byte) error {
	if bytes.Compare(key, p.last) > 0 {
		p.last = append(p.last[:0], key...)
	} else if !p.OnlyNew {
		if err := p.free(key, key); err != nil {
			return err
		}
	}
	if len(value) >= tree.PageMin {
		return p.Keep(key, value, 0)
	}
	p.packer.count(len(value), len(value))
	if value != nil {
		value = append([]byte{tagSmall}, value...)
	}
	return p.set(prefixPair, key, value)
}

// Drop implements tree.Writer.
func (p *Pages) Drop(from, to []byte) error {
	return errors.Join(p.free(from, to), p.drop(prefixPair, from, to))
}

// free gives up the committed pages from one key to another, both included.
func (p *Pages) free(from, to []byte) error {
	if p.temp == nil || p.temp.end == 0 {
		return nil
	}
	var row extent
	err := p.scan(prefixPair, from, to, func(_, value []byte) bool {
		if value[0] == tagSmall {
			return true
		}
		page := placeOf(value)
		if value[0] == tagPlace {
			page.size = tree.ValueMax // with its padding
		}
		if page.at != row.end() {
			p.temp.free(row)
			row = extent{at: page.at}
		}
		row.size += page.size
		return true
	})
	p.temp.free(row)
	return err
}

func placeOf(value []byte) extent {
	return extent{int64(binary.BigEndian.Uint64(value[1:])), int64(binary.BigEndian.Uint16(value[9:]))}
}

// Small implements tree.Index.
func (p *Pages) Small(_ uint64, from, to []byte, yield func(key, value []byte) bool) (uint64, error) {
	return 0, p.scan(prefixPair, from, to, func(key, value []byte) bool { return value[0] != tagSmall || yield(key, value[1:]) })
}

// rowPage is a page of a row.
type rowPage struct {
	key    []byte
	size   int64 // in the file
	packed bool
}

// row returns the first pages from one key to another that lie one after the other.
func (p *Pages) row(from, to []byte) (pages []rowPage, all extent, err error) {
	if err := errors.Join(p.flush(), p.Commit()); err != nil {
		return nil, all, err
	}
	err = p.scan(prefixPair, from, to, func(key, value []byte) bool {
		if value[0] == tagSmall {
			return false
		}
		page, packed := placeOf(value), value[0] == tagPacked
		if pages == nil {
			all.at = page.at
		}
		if page.at != all.end() {
			return false
		}
		pages = append(pages, rowPage{bytes.Clone(key), page.size, packed})
		all.size += page.size
		return (packed || page.size == tree.ValueMax) && len(pages) < together
	})
	return pages, all, err
}

// Pairs implements fsstate.PageStore.
func (p *Pages) Pairs(_ uint64, from, to []byte, yield func(key, value []byte) bool) (uint64, error) {
	pages, all, err := p.row(from, to)
	if err != nil || pages == nil {
		return 0, err
	}
	p.buf = append(p.buf[:0], make([]byte, all.size)...)
	if _, err := p.file.ReadAt(p.buf, all.at); err != nil {
		return 0, err
	}
	rest := p.buf
	for _, page := range pages {
		value := rest[:page.size]
		rest = rest[page.size:]
		if page.packed {
			value, err = p.packer.expand(value)
		}
		if err != nil || !yield(page.key, value) {
			break
		}
	}
	return 0, err
}

// Release says that nobody will read a pair again. So the temporary file shrinks as fast as its
// copy grows.
func (p *Pages) Release(key, value []byte) {
	if p.temp == nil || len(value) < tree.PageMin {
		return
	}
	k := tree.ParseKey(key)
	if k != (tree.Key{Hi: p.spent.Hi, Lo: p.spent.Lo + p.spentMore}) || p.spentMore == together {
		if p.spentMore > 0 {
			_ = p.free(p.spent.Append(nil), tree.Key{Hi: p.spent.Hi, Lo: p.spent.Lo + p.spentMore - 1}.Append(nil)) // after an error they stay
		}
		p.spent, p.spentMore = k, 0
	}
	p.spentMore++
}

// Close frees the memory and the disk space. It may be called again.
func (p *Pages) Close() error { return errors.Join(p.index.Close(), p.temp.close()) }
