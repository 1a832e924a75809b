// Package generate makes a large cluster without running one. It executes operations on a file
// system, and stores the result as a replica does.
//
// Whole pages are zeros that lie in holes of the store's file blocks, so a terabyte takes about 1 % of
// that on disk. Digests, places and records are real, and bfsd fsck accepts them.
//
// Start reading at Shape, then Cluster.
package generate

import "fmt"

const (
	// FilmSize is the size of each large file.
	FilmSize = 256 << 20
	// Huge is the path of the file that has a tenth of all bytes.
	Huge = "huge"
	// Flat is the path of the directory that has a tenth of all files.
	Flat = "flat"
	// PerProject is how many small files lie below each ProjectPath.
	PerProject = 1000

	perHome = 100 * PerProject
)

// Shape is the size of a file system. Nine tenths of its files are small ones in home directories.
// Films take the bytes that all other files leave, and at least one exists. The zero value has no
// files.
type Shape struct {
	Bytes uint64
	Files int
}

// Small is the number of files that have a SmallPath.
func (s Shape) Small() int { return s.Files - s.flat() }

func (s Shape) flat() int { return s.Files / 10 }

// HugeSize is the size of the file Huge, in whole MiB.
func (s Shape) HugeSize() uint64 { return max(s.Bytes/10/mib, 1) * mib }

// Films is the number of files that have a FilmPath.
func (s Shape) Films() int { return max(1, int(s.filmBytes()/FilmSize)) }

func (s Shape) filmBytes() uint64 {
	const smallMean = 7 << 10 // rounded down, so that the sum reaches Bytes
	others := s.HugeSize() + uint64(s.Small())*smallMean
	return s.Bytes - min(others, s.Bytes)
}

// Limit is the size of the file system, which has space for a benchmark's changes.
func (s Shape) Limit() uint64 { return s.Bytes + s.Bytes/32 + 2<<30 }

// FilmPath is the path of a large file.
func FilmPath(i int) string { return fmt.Sprint("films/film-", i) }

// ProjectPath is the directory that has the small files from i*PerProject on.
func ProjectPath(i int) string {
	return fmt.Sprintf("home/user%d/project%d", i*PerProject/perHome, i%(perHome/PerProject))
}

// SmallPath is the path of a small file. Each directory has 20.
func SmallPath(i int) string {
	return fmt.Sprintf("%s/part%d/dir%d/file-%d.txt", ProjectPath(i/PerProject), i/100%10, i/20%5, i)
}

func flatPath(i int) string {
	return fmt.Sprintf("%s/%d.M%dP4711.mail.example", Flat, 1_700_000_000+i, i*7919%1_000_000)
}
