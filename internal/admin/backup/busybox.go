package backup

import (
	"fmt"
	"iter"
	"path"
	"strconv"
	"strings"
)

// BusyBox's tar can unpack no sparse file. At GNU tar's old type S it stops, and so loses all later
// files. In the pax formats it takes the stored pieces for the contents, and succeeds.
//
// So it never sees a name of a sparse file. Thus it leaves an existing file of that name alone, and
// says "not found in archive" if asked for it. If asked for a directory, it fails at the tripwire.

// Only an extended header of exactly extendedMax hides a hard link's name: BusyBox skips it for its
// size, and the other programs still read it. Any user can make links, so only the first ones get it.
const hiddenLinksMax = 64

// sparseNames collects the names of an archive's sparse files.
type sparseNames struct {
	inodes   map[uint64]bool
	standIns []string
	links    int
}

// note takes each entry before its header is made. It marks the hard links to sparse files as sparse, too.
func (s *sparseNames) note(e *entry) {
	if !e.sparse && !s.inodes[e.ino] {
		return
	}
	if e.typ == typeLink {
		s.links++
		if s.links > hiddenLinksMax {
			return
		}
	}
	if s.inodes == nil {
		s.inodes = map[uint64]bool{}
	}
	s.inodes[e.ino] = true
	e.sparse, e.serial = true, len(s.standIns)
	s.standIns = append(s.standIns, e.standIn())
}

// standIn returns the path at which a tar that knows no sparse files leaves the map and the pieces
// of one. It is in the file's directory, whose permissions thus still protect it.
func (e *entry) standIn() string {
	const nameKept = 200 // bytes, so that the new name has at most 255
	dir, name := path.Split(e.path)
	name = strings.ToValidUTF8(name[:min(len(name), nameKept)], "")
	return fmt.Sprintf("%sGNUSparseFile.%d.%s", dir, e.serial, name)
}

// disguise changes the names in the plain header of a sparse entry, and adds the records that have the real ones.
func (e *entry) disguise(short *entry, r *records) {
	r.addIf(!ascii(e.path+e.link), "hdrcharset", "BINARY") // else bsdtar fails on a name that the locale lacks
	if e.typ == typeLink {
		r.add("path", e.path)
		r.add("linkpath", e.link)
		// BusyBox sees a harmless link outside files/.
		short.path, short.link = fmt.Sprintf("%s.%d", tripwirePath, e.serial), manifestPath
		return
	}
	short.path = e.standIn()
	if len(short.path) > nameMax { // bsdtar 3.8 would prefer a long name of GNU tar's to the real one
		r.add("path", short.path) // first, because for Python the last name counts
		short.path = longName
	}
	r.addSparse(e)
}

// fill adds comments that give the records the size extendedMax: two, because bsdtar limits each.
func (r *records) fill() {
	r.add("comment", strings.Repeat(" ", extendedMax/2))
	size := extendedMax - r.Len()
	r.add("comment", strings.Repeat(" ", size-len(strconv.Itoa(size))-len(" comment=\n")))
}

// tripwire yields the entry that makes BusyBox fail, with a reason, if it was to unpack a directory with
// a sparse file; nothing if there are none. Only a pax record has the entry's size, so BusyBox, which
// ignores that, takes the data for headers. They are hard links from the stand-ins to a missing file: it
// removes the stand-ins, and makes hard links after all else. Other programs see an ordinary file outside files/.
func (s *sparseNames) tripwire(m *Manifest) iter.Seq[[]byte] {
	link := func(standIn string) []byte {
		// In the same directory, because BusyBox skips a link if --strip-components leaves nothing of its target.
		missing := path.Dir(standIn) + "/this tar cannot unpack large sparse files, use GNU tar " + m.unusedName()
		return (&entry{path: standIn, typ: typeLink, link: missing}).header()
	}
	return func(yield func([]byte) bool) {
		size := 0
		for _, standIn := range s.standIns {
			size += len(link(standIn))
		}
		if size == 0 {
			return
		}
		plain := metaEntry(tripwirePath, m.Taken.Unix()*1e9, 0).block()
		more := yield(append(extension(typeExtended, record("size", strconv.Itoa(size))), plain...))
		for i := 0; more && i < len(s.standIns); i++ {
			more = yield(link(s.standIns[i]))
		}
	}
}
