package conformance

import (
	"fmt"
	"strings"
)

// xattrCases sets, reads and removes extended attributes: of every kind of object, by every user,
// and with names and values up to Linux's limits and beyond.
func xattrCases() []Case {
	var cases []Case
	life := func(user, attribute string, size int) []string {
		return strings.Split(fmt.Sprintf(`%[1]s: getxattr b/x %[2]s 100
%[1]s: setxattr b/x %[2]s 3 replace
%[1]s: setxattr b/x %[2]s %[3]d create
%[1]s: setxattr b/x %[2]s 4 create
%[1]s: getxattr b/x %[2]s 0
%[1]s: getxattr b/x %[2]s 1
%[1]s: getxattr b/x %[2]s 65536
%[1]s: listxattr b/x
%[1]s: setxattr b/x %[2]s 5 replace
%[1]s: getxattr b/x %[2]s 100
%[1]s: removexattr b/x %[2]s
%[1]s: removexattr b/x %[2]s
listxattr b/x
%[1]s: setxattr b/x %[2]s %[3]d any`, user, quote(attribute), size), "\n")
	}
	add := func(what, object string, steps []string) {
		cases = append(cases, Case{name("attributes", what), append(made("mkdir a 0755;mkdir b 0777;"+object, "b/x"), steps...)})
	}
	for _, object := range objects[1:] {
		add(name("of", object.name), object.make, life("root", "user.a", 10))
	}
	for _, size := range []int{0, 1, 4095, 4096, 4097, 10_000, xattrMax - 1, xattrMax, xattrMax + 1} {
		add(name("of", size, "bytes"), "put %s data", life("root", "user.a", size))
	}
	for _, attribute := range []string{"", "a", "user.", "user.a/b", "user...", "user. =\n", "user.\xff", "user.user.a", "user." + strings.Repeat("n", 250), "user." + strings.Repeat("n", 251)} {
		add(name("named", quote(attribute)), "put %s data", life("root", attribute, 10))
	}
	for _, object := range []string{"creat %s 0600", "mkdir %s 0700"} {
		for _, mode := range []string{"0000", "0111", "0246", "0462", "0624", "1777", "6777"} {
			for _, user := range everyone {
				steps := []string{"setxattr b/x user.old 7 any = ok", "chmod b/x " + mode, user + ": getxattr b/x user.old 100"}
				add(name(object, mode, "by", user), "alice: "+object, append(steps, life(user, "user.a", 10)...))
			}
		}
	}
	for _, change := range []string{
		"setxattr b/x user.a 2 any", "setxattr b/x user.b 2 any", "setxattr b/x user.a 2 create", "removexattr b/x user.a", "removexattr b/x user.b",
		"getxattr b/x user.a 9", "rename b/x b/y", "rename b/y b/x", "link b/x b/z", "unlink b/x", "truncate b/x 0", "chown b/x 1001 2001", "copy b/x 0 b/y 0 4",
	} {
		add(name("after", change), "put %s data;put b/y other", []string{"setxattr b/x user.a 9 any = ok", "watch b,b/x " + quote(change), "put b/x new"})
	}
	var many []string
	for i := range 60 { // ext4 has one block for the names
		many = append(many, fmt.Sprintf("setxattr b/x user.%d %d any = ok", i, i%9))
	}
	add("in numbers", "put %s data", many)
	return cases
}
