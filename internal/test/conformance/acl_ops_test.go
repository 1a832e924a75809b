package conformance

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"bfsd/nfs/xdr"
)

// aclOps are the operations of scripts for access control lists. They use the extended attributes
// behind setfacl and nfs4_setfacl, because those programs tidy a list, and forks are slow.
var aclOps = map[string]op{
	"setacl":     accessList.setter(),
	"setdefault": defaultList.setter(),
	"setacl4":    nfs4List.setter(),
	"lists":      query(describeLists),
	"rights":     query(tryRights),
	"forget":     {0, func(*runner, []string) (string, error) { need(forgetNames()); return "", nil }},
}

// listKind is an extended attribute that holds a list.
type listKind struct {
	label, attribute string
	encode           func(entries []string) []byte
	decode           func(value []byte) []string
}

var (
	accessList  = listKind{"access", "system.posix_acl_access", encodePOSIX, decodePOSIX}
	defaultList = listKind{"default", "system.posix_acl_default", encodePOSIX, decodePOSIX}
	nfs4List    = listKind{"nfs4", "system.nfs4_acl", encodeNFS4, decodeNFS4}
)

// setter takes a path, and entries with commas between them or "none".
func (k listKind) setter() op {
	return two(func(path, text string) error {
		if text == "none" {
			return unix.Removexattr(path, k.attribute)
		}
		return unix.Setxattr(path, k.attribute, k.encode(strings.Split(text, ",")), 0)
	})
}

// describeLists formats the mode, the owner, the group and all lists of a file.
func describeLists(path string) (string, error) {
	var st unix.Stat_t
	if err := unix.Stat(path, &st); err != nil {
		return "", err
	}
	text := fmt.Sprintf("%04o %d:%d", st.Mode&0o7777, st.Uid, st.Gid)
	value := make([]byte, 4096)
	for _, k := range []listKind{accessList, defaultList, nfs4List} {
		switch n, err := unix.Getxattr(path, k.attribute, value); {
		case err == nil:
			text += " " + k.label + "=" + strings.Join(k.decode(value[:n]), ",")
		case !errors.Is(err, unix.ENODATA) && !errors.Is(err, unix.EOPNOTSUPP):
			return "", err
		}
	}
	return text, nil
}

// tryRights returns a file's type, the letters that access(2) grants, and the uses that succeed.
func tryRights(path string) (string, error) {
	var st unix.Stat_t
	if err := unix.Stat(path, &st); err != nil {
		return "", err
	}
	words := []string{fileTypes[st.Mode&unix.S_IFMT]}
	note := func(right string, err error) {
		if err == nil {
			words = append(words, right)
		} else if !errors.Is(err, unix.EACCES) {
			words = append(words, right+": "+err.Error())
		}
	}
	open := func(flags int) error {
		fd, err := unix.Open(path, flags|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
		if err != nil {
			return err
		}
		return unix.Close(fd)
	}
	note("r", unix.Access(path, unix.R_OK))
	note("w", unix.Access(path, unix.W_OK))
	note("x", unix.Access(path, unix.X_OK))
	note("read", open(unix.O_RDONLY))
	switch words[0] {
	case "file":
		note("write", open(unix.O_WRONLY))
		note("both", open(unix.O_RDWR))
	case "dir":
		err := unix.Symlink("nowhere", path+"/probe")
		if note("create", err); err == nil {
			need(os.Remove(path + "/probe"))
		}
	}
	return strings.Join(words, " "), nil
}

// posixTags has the letter of each bit of a tag. The second u and g are for entries with an id.
const posixTags = "uuggmo"

// encodePOSIX takes entries like u::7 and g:2001:5.
func encodePOSIX(entries []string) []byte {
	const formatVersion = 2
	value := binary.LittleEndian.AppendUint32(nil, formatVersion)
	for _, e := range entries {
		field := strings.Split(e, ":")
		tag, id := uint32(1)<<strings.Index(posixTags, field[0]), int64(-1)
		if field[1] != "" {
			tag, id = tag<<1, integer(field[1])
		}
		value = binary.LittleEndian.AppendUint32(value, tag|octal(field[2])<<16)
		value = binary.LittleEndian.AppendUint32(value, uint32(id))
	}
	return value
}

func decodePOSIX(value []byte) (entries []string) {
	for e := range slices.Chunk(value[4:], 8) {
		who := ""
		if id := int32(binary.LittleEndian.Uint32(e[4:])); id != -1 {
			who = fmt.Sprint(id)
		}
		entries = append(entries, fmt.Sprintf("%s:%s:%o", lettersOf(posixTags, uint32(e[0])), who, e[2]))
	}
	return entries
}

// The letters of nfs4_acl(5): for each type, and for each bit of the flags and of the mask.
const (
	aceTypes = "ADUL"
	aceFlags = "fdniSFgI"
	aceMask  = "rwanNxDtT???????dcCoy"
)

// encodeNFS4 takes entries like A:fdg:2001:rx.
func encodeNFS4(entries []string) []byte {
	var e xdr.Encoder
	e.Uint32(uint32(len(entries)))
	for _, entry := range entries {
		field := strings.Split(entry, ":")
		e.Uint32(uint32(strings.Index(aceTypes, field[0])))
		e.Uint32(bitsOf(aceFlags, field[1]))
		e.Uint32(bitsOf(aceMask, field[3]))
		e.String(field[2])
	}
	return e.Bytes()
}

func decodeNFS4(value []byte) (entries []string) {
	d := xdr.NewDecoder(value)
	for range d.ArrayLen(xattrMax, 16) {
		kind, flags, mask, who := d.Uint32(), d.Uint32(), d.Uint32(), d.String(xattrMax)
		entries = append(entries, fmt.Sprintf("%c:%s:%s:%s", aceTypes[kind], lettersOf(aceFlags, flags), who, lettersOf(aceMask, mask)))
	}
	need(d.Finish())
	return entries
}

func bitsOf(alphabet, letters string) (bits uint32) {
	for _, letter := range letters {
		bits |= 1 << strings.IndexRune(alphabet, letter)
	}
	return bits
}

// lettersOf panics for a bit without a letter, which ends the script.
func lettersOf(alphabet string, bits uint32) string {
	var letters []byte
	for i := 0; bits>>i != 0; i++ {
		if bits>>i&1 != 0 {
			letters = append(letters, alphabet[i])
		}
	}
	return string(letters)
}
