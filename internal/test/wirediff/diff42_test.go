package wirediff

import (
	"fmt"
	"math/rand/v2"
	"strings"

	"github.com/buildbarn/go-xdr/pkg/protocols/nfsv4"

	"bfsd/nfs/nfs3"
)

// judged42 is judged for the operations of version 4.2. A key with ", but" also names knfsd's reply.
var judged42 = map[string]string{
	"ACCESS result 0x100":                 "listxattr(2) needs no permission on a local file system",
	"LISTXATTRS status OK, but ACCESS":    "the same",
	"ALLOCATE status FBIG":                "the others take such an offset for a negative one, or check it later",
	"ALLOCATE status INVAL, but ACCESS":   "an empty range is refused first",
	"ALLOCATE status WRONG_TYPE":          "not a regular file: RFC 7862 §15.1.3",
	"DEALLOCATE status FBIG":              "like ALLOCATE",
	"DEALLOCATE status INVAL, but ACCESS": "like ALLOCATE",
	"DEALLOCATE status WRONG_TYPE":        "like ALLOCATE",
	"COPY status ACCESS, but ISDIR":       "the target is checked before the source",
	"COPY status FBIG":                    "like ALLOCATE",
	"COPY status OK, but INVAL":           "nothing is to be copied, and knfsd takes an offset for a negative one",
	"COPY status OK, but IO":              "the same",
	"COPY status WRONG_TYPE":              "like ALLOCATE",
	"COPY to itself status INVAL":         "§15.2.3: the files must differ",
	"COPY to itself status WRONG_TYPE":    "like ALLOCATE",

	"GETATTR after DEALLOCATE: Attr.mtime now": "ext4 keeps the time if the range is beyond the end; tmpfs does not",
}

// run42 is run with the operations that version 4.2 adds. nfs-ganesha lacks some, and leaves the
// sequence at the first of them.
func (s *sequence) run42(r *rand.Rand, number int) (calls int) {
	s.prepare(setup(r, number))
	s.prepare([]call{{proc: nfs3.ProcWrite, args: &nfs3.WriteArgs{File: slot(file), Offset: 8192, Count: 11, Data: []byte("after holes"), Stable: nfs3.FileSync}}})
	for _, srv := range s.servers {
		var handles [slots]string
		for _, i := range []int{file, inner, dir, link} {
			handles[i] = srv.session.lookUp(strings.Replace(slotNames[i], "TOP", fmt.Sprint(srv.path, "/sequence", number), 1))
		}
		s.handles42 = append(s.handles42, handles)
	}
	draw, look := someRangeCall, readAll()
	if r.IntN(2) == 0 {
		draw, look, s.servers = someXattrCall, listXattrs(4096), s.servers[:2]
	}
	exact := true // whether allocated ranges and copies of holes are holes is up to a server
	for calls < 2*length {
		c := draw(r)
		if c.name == "SEEK" && !exact {
			continue
		}
		c.by = pick(r, user{}, pick(r, users...))
		c.saved, c.current = pick(r, file, file, file, file, inner, dir), pick(r, file, file, inner, inner, inner, dir, link)
		if c.name == "COPY" {
			s.servers = s.servers[:2]
			if c.saved == c.current {
				c.name += " to itself"
			}
		}
		calls++
		s.history = append(s.history, c.String())
		answers := s.send42(c)
		s.compare(c.name, answers)
		if !c.changes {
			continue
		}
		if !s.agree(c.name, answers) {
			break
		}
		if answers[0]["status"] == "OK" {
			exact = exact && c.name == "DEALLOCATE"
			look.saved, look.current = c.saved, c.current
			s.compare(look.name+" after "+c.name+":", s.send42(look))
		}
	}
	return calls
}

// send42 makes a call to every server.
func (s *sequence) send42(c *call42) []answer {
	answers := make([]answer, len(s.servers))
	for i, srv := range s.servers {
		saved, current := operation{nfsv4.OP_PUTFH, s.handles42[i][c.saved]}, operation{nfsv4.OP_PUTFH, s.handles42[i][c.current]}
		status, d := srv.session.call(c.by, saved, operation{nfsv4.OP_SAVEFH}, current, c.op)
		answers[i] = answer{"status": status}
		if status != "OK" {
			continue
		}
		if c.result != nil {
			answers[i]["result"] = c.result(d)
		}
		if err := d.Finish(); err != nil {
			s.t.Fatalf("%s: the result of %v: %v", srv.name, c, err)
		}
	}
	return answers
}
