package conformance

import (
	"fmt"
	"slices"
)

// sparse makes the file f: data, a hole, data, and a hole that ends within a page.
var sparse = []string{"alice: creat f 0666", "fill f 0 8192", "fill f 16384 10000", "truncate f 40000"}

// Ranges begin and end at pages and beside them, in data, in holes and beyond the end of sparse.
var (
	rangeOffsets = []int{0, 1, 4096, 8191, 12288, 20480, 39999, 40000, 50000}
	rangeLengths = []int{0, 1, 4096, 9000, 1 << 20}
)

func withSparse(name string, steps ...string) Case { return Case{name, slices.Concat(sparse, steps)} }

// holeCases makes, fills and finds holes. Whether an allocated range is a hole is up to the file
// system, so only its contents count.
func holeCases() []Case {
	var cases []Case
	for _, at := range rangeOffsets {
		cases = append(cases, withSparse(name("seek from", at), "open 1 f r 0", name("seek 1", at, "data"), name("seek 1", at, "hole")))
		for _, length := range rangeLengths {
			punch, allocate := name("punch f", at, length), name("allocate f", at, length)
			cases = append(cases, withSparse(punch, "get f", punch, "extents f"), withSparse(allocate, "get f", allocate, "stat f"))
		}
	}
	for _, change := range []string{"punch f 0 4096", "allocate f 0 50000", "copy g 0 f 5 4"} {
		cases = append(cases, withSparse(name("times after", change), "put g data", "watch f,g "+quote(change)))
		for _, user := range everyone {
			for _, mode := range []string{"0640", "0222", "6777"} {
				cases = append(cases, withSparse(name(change, mode, "by", user), "put g data", "chmod f "+mode, user+": "+change, "get f", "stat f"))
			}
		}
	}
	return append(cases,
		Case{"holes of an empty file", []string{"open 1 f rw|creat 0666", "seek 1 0 data = ENXIO", "seek 1 0 hole = ENXIO", "punch f 0 1"}},
		withSparse("data that the client has not sent", "open 1 f rw 0", "pwrite 1 x 33000", "seek 1 30000 data = 32768"),
		withSparse("a hole of a terabyte", name("fill f", 1<<40, 5), "extents f", name("punch f 4096", 1<<41), "extents f"),
	)
}

// copyCases copies ranges with holes over data, and beyond the end of the target.
func copyCases() []Case {
	var cases []Case
	for _, from := range rangeOffsets {
		for _, to := range []string{"g 0", "g 4097", "g 24576", "f 30000"} {
			for _, length := range rangeLengths[1:] {
				step := fmt.Sprintf("copy f %d %s %d", from, to, length)
				cases = append(cases, withSparse(step, "creat g 0666", "fill g 0 20000", "get g", step, "stat g"))
			}
		}
	}
	for _, object := range objects {
		cases = append(cases, withSparse(name("copy and", object.name),
			slices.Concat([]string{"mkdir a 0755", "mkdir b 0755"}, made(object.make, "b/x"), []string{"copy b/x 0 f 1 9", "copy f 0 b/x 1 9"})...))
	}
	return append(cases, withSparse("a copy in several steps",
		"fill f 100000 9000000", "creat g 0666", "copy f 1 g 2 10000000 = 9099999", "open 1 g r 0", "pread 1 10000000 0"))
}
