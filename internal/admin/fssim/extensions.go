package fssim

import (
	"bytes"

	"bfsd/fsstate"
)

// extension returns an operation on extended attributes, ranges or removed files.
func (l *fileLoad) extension() fsstate.Args {
	file, offset, length := l.file(), l.rng.Uint64N(5000), 1+l.rng.Uint64N(9000)
	if l.rng.IntN(4) == 0 {
		file = file.Removed()
	}
	all := []fsstate.Args{
		&fsstate.SetXattr{Object: file, Name: "tag", Value: bytes.Repeat([]byte{byte(length)}, int(offset))},
		&fsstate.GetXattr{Object: file, Name: "tag"},
		&fsstate.RemoveXattr{Object: file, Name: "tag"},
		&fsstate.ListXattrs{Object: file},
		&fsstate.Seek{Object: file, Offset: offset, Hole: length%2 == 0},
		&fsstate.Allocate{Object: file, Offset: offset, Length: length},
		&fsstate.Deallocate{Object: file, Offset: offset, Length: length},
		&fsstate.CopyRange{To: file, From: l.file(), ToOffset: offset, Length: length},
		&fsstate.FindRemoved{Objects: l.files},
		&fsstate.KeepRemoved{Objects: l.files},
	}
	return all[l.rng.IntN(len(all))]
}
