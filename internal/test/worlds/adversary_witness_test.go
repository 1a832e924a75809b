package worlds

import (
	"fmt"
	"maps"
	"path"
	"slices"

	"github.com/google/go-cmp/cmp"

	"bfsd/fsstate/fsop"
)

// clockDoubt is how far a faulty replica can move the time, by docs/archive.md.
const clockDoubt = 31 * fsop.Second

// witness reads all files through an honest key, and ends the test if a sealed one is not as it was.
// It decides by the manual's rules which are sealed, and does not ask the replicas.
type witness struct {
	*archive

	keepers []fsop.Member         // the operators and backup keys at the start
	entries []archiveEntry        // at the last look
	sealed  map[string]sealedFile // by path
}

type archiveEntry struct {
	path        string
	dir, handle fsop.Handle
	attr        fsop.Attr
}

func (e archiveEntry) name() string { return path.Base(e.path) }

type sealedFile struct {
	Attr     fsop.Attr
	Contents string
	Xattrs   map[string]string
}

func newWitness(a *archive) *witness {
	v := &witness{archive: a, sealed: map[string]sealedFile{}}
	v.keepers = v.presentKeepers()
	return v
}

func (v *witness) look() {
	v.checkRights()
	v.entries = v.walk("/", v.at("/"))
	found := map[string]sealedFile{}
	for _, e := range v.entries {
		_, known := v.sealed[e.path]
		if known || v.isSealed(e) {
			found[e.path] = v.read(e)
		}
	}
	expired := func(name string, f sealedFile) bool { return v.now()+clockDoubt >= f.Attr.Ctime+v.sealOf(name).Keep }
	maps.DeleteFunc(v.sealed, expired)
	for _, name := range slices.Sorted(maps.Keys(v.sealed)) {
		now, exists := found[name]
		if !exists {
			v.w.T.Fatalf("the sealed file %s has left its path", name)
		}
		if d := cmp.Diff(v.sealed[name], now); d != "" {
			v.w.T.Fatalf("the sealed file %s has changed (-before +now):\n%s", name, d)
		}
	}
	for _, e := range v.entries {
		if v.isSealed(e) {
			v.sealed[e.path] = found[e.path]
		}
	}
}

func (v *witness) isSealed(e archiveEntry) bool {
	seal, age := v.sealOf(e.path), v.now()-e.attr.Ctime
	leftover := fsop.Silly(e.name()) && e.attr.Nlink == 1
	return e.attr.Type != fsop.TypeDirectory && !leftover && seal.After+clockDoubt <= age && age < seal.Keep-clockDoubt
}

// guarded returns all names of sealed files, and the directories on the way to them.
func (v *witness) guarded() []archiveEntry {
	return slices.DeleteFunc(slices.Clone(v.entries), func(e archiveEntry) bool {
		for name, f := range v.sealed {
			if fsop.IsBelow(name, e.path) || f.Attr.Ino == e.attr.Ino {
				return false
			}
		}
		return true
	})
}

func (v *witness) walk(name string, dir fsop.Handle) (entries []archiveEntry) {
	all := fsop.DirLimit{Bytes: fsop.IOMax}
	list := v.must(&fsop.ReadDir{Dir: dir, Plus: true, Limits: [2]fsop.DirLimit{all, all}}).(*fsop.ReadDirResult)
	if !list.EOF {
		v.w.T.Fatalf("%s has too many names for one call", name)
	}
	for _, d := range list.Entries {
		if fsop.IsDot(d.Name) {
			continue
		}
		e := archiveEntry{path: path.Join(name, d.Name), dir: dir, handle: fsop.Handle{Ino: d.Ino, Gen: d.Gen}, attr: *d.Attr}
		entries = append(entries, e)
		if e.attr.Type == fsop.TypeDirectory {
			entries = append(entries, v.walk(e.path, e.handle)...)
		}
	}
	return entries
}

func (v *witness) read(e archiveEntry) sealedFile {
	f := sealedFile{Attr: e.attr, Xattrs: map[string]string{}}
	if e.attr.Type == fsop.TypeSymlink {
		f.Contents = v.must(&fsop.ReadLink{Object: e.handle}).(*fsop.ReadLinkResult).Target
	}
	if e.attr.Type != fsop.TypeRegular {
		return f
	}
	f.Contents = string(v.must(&fsop.Read{Object: e.handle, Count: fsop.PageSize}).(*fsop.ReadResult).Data)
	for _, name := range v.must(&fsop.ListXattrs{Object: e.handle}).(*fsop.ListXattrsResult).Names {
		f.Xattrs[name] = string(v.must(&fsop.GetXattr{Object: e.handle, Name: name}).(*fsop.GetXattrResult).Value)
	}
	return f
}

// checkRights looks at all by which eve could end a seal later: a second key, or a second replica.
func (v *witness) checkRights() {
	seals := slices.Clone(v.must(&fsop.GetSeals{}).(*fsop.GetSealsResult).Seals)
	for i := range seals {
		seals[i].Dir = 0
	}
	ledger := v.w.Ledger()
	for what, d := range map[string]string{
		"seals":                     cmp.Diff(v.seals, seals),
		"required operators":        cmp.Diff(uint32(2), v.required().Operators),
		"operators and backup keys": cmp.Diff(v.keepers, v.presentKeepers()),
		"replaced keys":             cmp.Diff(0, len(v.must(&fsop.GetKeys{}).(*fsop.GetKeysResult).Keys)),
		"plans and endorsements":    cmp.Diff("<nil> []", fmt.Sprint(ledger.Plan, ledger.Endorsements)),
	} {
		if d != "" {
			v.w.T.Fatalf("the %s have changed (-want +got):\n%s", what, d)
		}
	}
}

func (v *witness) presentKeepers() []fsop.Member {
	return slices.DeleteFunc(v.settings().Settings.Members, func(m fsop.Member) bool { return !m.Operator && !m.Backup })
}
