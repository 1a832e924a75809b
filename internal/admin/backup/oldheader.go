package backup

import (
	"strconv"
	"strings"
	"unicode/utf8"
)

// oldHeader is header for versions 1 and 2, which are only read. Whatever does not fit into the plain
// header is in pax records alone, and the mode is the file's own.
func (e *entry) oldHeader() []byte {
	short := *e
	switch {
	case e.sparse:
		short.path = "bfsd-backup/GNUSparseFile"
	case !plain(e.path):
		short.path = longName
	}
	if !plain(e.link) {
		short.link = longName
	}
	short.uid, short.gid = fits(e.uid, idMax), fits(e.gid, idMax)
	short.size = fits(e.size, sizeMax)
	return append(extension(typeExtended, e.oldRecords()), short.block()...)
}

func (e *entry) oldRecords() string {
	var r records
	if e.sparse {
		r.addSparse(e)
	}
	r.addIf(e.gid > idMax, "gid", strconv.FormatUint(uint64(e.gid), 10))
	r.addIf(!utf8.ValidString(e.path) || !utf8.ValidString(e.link), "hdrcharset", "BINARY")
	r.addIf(!plain(e.link), "linkpath", e.link)
	r.addTime(e.mtime)
	r.addIf(!e.sparse && !plain(e.path), "path", e.path)
	r.addIf(e.size > sizeMax, "size", strconv.FormatUint(e.size, 10))
	r.addIf(e.uid > idMax, "uid", strconv.FormatUint(uint64(e.uid), 10))
	r.addAttributes(e, e.acl.String())
	return r.String()
}

// plain reports whether a name is short and ASCII.
func plain(name string) bool {
	return len(name) <= nameMax && ascii(name)
}

func ascii(name string) bool {
	return !strings.ContainsFunc(name, func(r rune) bool { return r >= utf8.RuneSelf })
}
