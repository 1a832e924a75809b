package conformance

import (
	"fmt"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// randomSteps draws scripts in which several users work in a small tree. It leaves out steps whose known differences show only
// later: a chown that changes nothing, truncating to the same size, and setting the modification time alone. A file is only
// written by the user who opened it: Linux's client writes in that user's name, which decides whether set-id bits are cleared.
// Files are closed before a name may be removed, because the client would otherwise rename them, which shows in listings.
func randomSteps(mounts int, extended bool) *rapid.Generator[[]string] {
	path := rapid.SampledFrom([]string{"a", "b", "c", "d", "e", "d/a", "d/b", "d/s", "d/s/a", "e/a", "e/b", "l/a", "l", "a/", "d/..", "e/../a", "n/x"})
	user := rapid.SampledFrom([]string{"", "", "alice: ", "alice: ", "bob: ", "carol: ", "dave: "})
	mode := rapid.SampledFrom([]string{"0777", "0777", "0755", "0700", "0644", "0666", "0600", "0000", "0070", "0007", "0555", "0311", "1777", "2777", "2755", "4755", "6711", "3775"})
	id := rapid.SampledFrom([]string{"0", "1001", "1002", "1004"})
	group := rapid.SampledFrom([]string{"0", "2001", "2011", "2003", "2014"})
	slot := rapid.SampledFrom([]string{"1", "2", "3"})
	flags := rapid.SampledFrom([]string{"r", "w", "rw", "rw|creat", "w|append|creat", "rw|creat|excl", "r|directory", "r|nofollow"})
	data := rapid.SampledFrom([]string{"x", "hello", "0123456789abcdef"})
	modified := rapid.SampledFrom([]string{"1", "1000000000.000000001", "2000000000.5"})
	// Reading moves an access time to now, unless it is the latest time of the file or the client reads from its cache.
	accessed := rapid.SampledFrom([]string{"2100000000.000000001", "2200000000.5"})
	step := rapid.Custom(func(t *rapid.T) string {
		p, q := path.Draw(t, "path"), path.Draw(t, "other path")
		m := mode.Draw(t, "mode")
		n := rapid.IntRange(0, 9000).Draw(t, "number")
		text := ""
		switch kind := rapid.IntRange(0, 33).Draw(t, "kind"); kind {
		case 0, 1:
			text = "mkdir " + p + " " + m
		case 2, 3:
			text = "put " + p + " " + data.Draw(t, "data")
		case 4:
			text = "append " + p + " " + data.Draw(t, "data")
		case 5:
			text = "symlink " + q + " " + p
		case 6:
			text = "mkfifo " + p + " " + m
		case 7:
			text = "mksock " + p + " " + m
		case 8:
			text = "mkchr " + p + " " + m + " 1 3"
		case 9, 10:
			text = "link " + p + " " + q
		case 11, 12, 13:
			text = "rename " + p + " " + q
		case 14, 15:
			text = "unlink " + p
		case 16:
			text = "rmdir " + p
		case 17, 18, 19:
			text = "chmod " + p + " " + m
		case 20:
			text = "chown " + p + " " + id.Draw(t, "uid") + " -1"
		case 21:
			text = "lchown " + p + " -1 " + group.Draw(t, "gid")
		case 22:
			text = fmt.Sprintf("truncate %s %d", p, 1000+n)
		case 23:
			text = "utimens " + p + " " + accessed.Draw(t, "atime") + " " + modified.Draw(t, "mtime")
		case 24:
			text = fmt.Sprintf("access %s %o", p, n%8)
		case 25:
			text = "get " + p
		case 26:
			text = "ls " + p
		case 27:
			text = "readlink " + p
		case 28:
			text = "open " + slot.Draw(t, "slot") + " " + p + " " + flags.Draw(t, "flags") + "|nonblock 0666"
		case 29:
			text = fmt.Sprintf("pwrite %s %s %d", slot.Draw(t, "slot"), data.Draw(t, "data"), n)
		case 30:
			text = "write " + slot.Draw(t, "slot") + " " + data.Draw(t, "data")
		case 31:
			text = fmt.Sprintf("pread %s 20 %d", slot.Draw(t, "slot"), n)
		case 32:
			text = "fchmod " + slot.Draw(t, "slot") + " " + m
		case 33:
			text = fmt.Sprintf("ftruncate %s %d", slot.Draw(t, "slot"), 1000+n)
		}
		return user.Draw(t, "user") + text
	})
	if extended {
		step = rapid.OneOf(randomStep42(user, path), step)
	}
	return rapid.Map(rapid.SliceOfN(step, 1, 60), func(drawn []string) []string {
		script := []string{"mkdir d 0777", "alice: mkdir e 0777", "symlink d l", "alice: put a first", "bob: put d/a second", "carol: mkdir d/s 2777"}
		if extended {
			script = append(script, "creat holes 0666", "fill holes 4096 20000", "setxattr a user.a 5 any")
		}
		openers := map[string]string{} // by slot
		for i, line := range drawn {
			if i%3 == 0 && mounts > 1 {
				script = append(script, fmt.Sprintf("via %d", i/3%mounts))
			}
			s, err := Parse(line)
			if err == nil && s.Op == "open" {
				script = append(script, "close "+s.Args[0])
				openers[s.Args[0]] = s.As
			}
			if err == nil && (s.Op == "write" || s.Op == "pwrite" || s.Op == "ftruncate") && openers[s.Args[0]] != "" {
				_, operation, named := strings.Cut(line, ": ")
				if !named {
					operation = line
				}
				line = openers[s.Args[0]] + ": " + operation
			}
			if err == nil && (s.Op == "rename" || s.Op == "unlink" || s.Op == "rmdir") {
				script = append(script, "closeall")
			}
			if err == nil && mounts > 1 && (s.Op == "put" || s.Op == "append" || s.Op == "open") {
				// nfs_neg_need_reval: the client creates a name that it remembers as missing without checking again, and gets
				// EEXIST from the server.
				path := s.Args[0]
				if s.Op == "open" {
					path = s.Args[1]
				}
				script = append(script, "stat "+path)
			}
			script = append(script, line, "lstat a", "times d/a")
			if strings.Contains(line, " holes ") {
				script = append(script, "extents holes")
			}
		}
		return script
	})
}

// randomStep42 draws a step that needs NFS version 4.2. The file "holes" gets only those changes
// after which all file systems with pages of 4 KiB have the same holes.
func randomStep42(user, anyPath *rapid.Generator[string]) *rapid.Generator[string] {
	path := rapid.OneOf(rapid.SampledFrom([]string{"a", "d/a"}), anyPath)
	attribute := rapid.SampledFrom([]string{"user.a", "user.b", "user.ab"})
	how := rapid.SampledFrom([]string{"any", "create", "replace"})
	number := rapid.OneOf(rapid.SampledFrom([]int{4096, 0, 8192, 4095, 12289, 20480}), rapid.IntRange(0, 30000))
	return rapid.Custom(func(t *rapid.T) string {
		p, x := path.Draw(t, "path"), attribute.Draw(t, "attribute")
		at, to, length := number.Draw(t, "offset"), number.Draw(t, "other offset"), number.Draw(t, "length")
		return user.Draw(t, "user") + rapid.SampledFrom([]string{
			name("setxattr", p, x, length, how.Draw(t, "how")),
			name("copy holes", at, p, to, length),
			name("punch holes", at, length),
			name("getxattr", p, x, xattrMax),
			name("removexattr", p, x),
			name("listxattr", p),
			name("allocate", p, at, length),
			name("punch", p, at, length),
			name("copy", path.Draw(t, "source"), at, p, to, length),
			name("fill holes", at, length),
			name("truncate holes", at+length),
		}).Draw(t, "step")
	})
}

// randomSteps draws scripts for the client's mounts, or for two machines.
func (c *client) randomSteps() *rapid.Generator[[]string] {
	if c.partner == nil {
		return randomSteps(1+len(c.more), c.extended)
	}
	return rapid.Map(randomSteps(2, c.extended), func(script []string) []string {
		var apart []string
		for _, line := range script {
			if strings.HasPrefix(line, "via ") {
				apart = append(apart, "closeall") // a machine cannot hand over open files
			}
			apart = append(apart, line)
		}
		return apart
	})
}

// checkRandom runs count rounds of random scripts, and shrinks the first that differs.
func (c *client) checkRandom(t *testing.T, count int) {
	t.Helper()
	met := make([]int, len(c.known))
	for range count {
		rapid.Check(t, func(rt *rapid.T) {
			cases := []Case{{Name: "random", Steps: c.randomSteps().Draw(rt, "script")}}
			for _, f := range c.run(t, cases)[0].compare(c.known, met) {
				rt.Fatal(f.text)
			}
		})
	}
}
