package conformance

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// treeCopy is a program that copies a small tree from one file system to another.
type treeCopy struct {
	program, user string
	from, to      string
	lists         bool
}

// checkCopies copies trees with and without lists to and from bfsd. In the short form each
// program and each way meet each user with each tree once.
func (c aclClient) checkCopies(t *testing.T) {
	for i, way := range [][2]string{{"ext4", "bfsd"}, {"bfsd", "ext4"}, {"knfsd", "bfsd"}, {"bfsd", "knfsd"}} {
		for j, program := range []string{"cp -a", "cp -pR", "mv", "rsync -aAX"} {
			for variant, user := range []string{"root", "root", "alice", "alice"} {
				if !long() && variant != (i+j)%4 {
					continue
				}
				k := treeCopy{program, user, way[0], way[1], variant%2 == 1}
				t.Run(name(program, "from", k.from, "to", k.to, "by", user, "lists", k.lists), func(t *testing.T) { c.checkCopy(t, k) })
			}
		}
	}
}

// cannotKeepLists matches the output of a program whose only trouble is the target's kind of lists.
var cannotKeepLists = regexp.MustCompile(`^(.*(preserving permissions|set_acl).*Operation not supported.*\n?)+(rsync error: .*)?$`)

// mixesKinds reports whether the program tries to set a kind of list that its target lacks. Linux
// does not translate them, whatever the server: see docs/teams.md.
func (c aclClient) mixesKinds(k treeCopy) bool {
	if c.version == version42 && k.to == "ext4" && k.program != "rsync -aAX" {
		return regexp.MustCompile(`coreutils\) 9\.[2-7]\n`).MatchString(c.script("cp --version"))
	}
	return c.version == version42 && k.from == "ext4" && k.lists
}

func (c aclClient) checkCopy(t *testing.T, k treeCopy) {
	dirs := map[string]string{"bfsd": c.mount, "ext4": c.disk, "knfsd": c.knfsd}
	from, to := fmt.Sprint(dirs[k.from], "/tree", c.batches), fmt.Sprint(dirs[k.to], "/tree", c.batches)
	steps := slices.Concat([]string{"alice: mkdir " + from + " 0755", "chdir " + from}, c.sourceTree(k))
	mustSucceed(t, steps, c.outcomes(t, c.disk, steps))
	// By NFS 4, the disk has another kind of list, and these programs need not copy that of NFS.
	keepsLists := c.version == version3 || k.from != "ext4" && k.to != "ext4" && !k.lists
	want := c.describeTree(t, from, keepsLists)
	out, exit := c.runs(t, Users[k.user], append(strings.Fields(k.program), from+"/", to)...)
	if excused := cannotKeepLists.MatchString(out) && c.mixesKinds(k); !excused && (exit != 0 || out != "") {
		t.Errorf("exit status %d: %s", exit, out)
	}
	if got := c.describeTree(t, to, keepsLists); !slices.Equal(got, want) {
		t.Errorf("the copy has\n%v\nand the source had\n%v", got, want)
	}
	if k.to == "bfsd" && (!k.lists || c.version == version3) {
		marks := 0
		if k.lists {
			marks = 3 // of f, p and d
		}
		if out, exit := c.runs(t, Users[k.user], "ls", "-lnR", to); exit != 0 || strings.Count(out, "+") != marks {
			t.Errorf("ls -l has exit status %d, and should show %d lists:\n%s", exit, marks, out)
		}
	}
}

// sourceTree returns the steps that make the tree. The read-only file d/f never has a list, so its
// copy must not keep one that it inherits.
func (c aclClient) sourceTree(k treeCopy) []string {
	script := "put f data;chmod f 0640;mkfifo p 0604;symlink f l;mkdir d 0750;chmod d 2750;put d/f more;chmod d/f 0444"
	if c.version == version42 {
		script += ";setxattr f user.a 5 any"
	}
	switch {
	case !k.lists:
	case c.version == version3 || k.from == "ext4":
		script += ";setacl f u::6,u:1004:6,g::4,m::4,o::0;setacl p " + teamList + ";setacl d " + teamList + ";setdefault d " + teamList
	default:
		script += ";setacl4 f A::OWNER@:rwa,D::1004:r,A::GROUP@:r;setacl4 d A::OWNER@:rwaDx,A::GROUP@:rwaDx,A:fdg:2014:rwaDx"
	}
	return strings.Split("alice: "+strings.ReplaceAll(script, ";", ";alice: "), ";")
}

// describeTree returns the contents and attributes of what sourceTree makes.
func (c aclClient) describeTree(t *testing.T, dir string, withLists bool) []Outcome {
	t.Helper()
	steps, look := []string{"chdir " + dir, "get f", "get d/f", "readlink l"}, "stat"
	if withLists {
		look = "lists"
	}
	for _, path := range []string{".", "f", "p", "d", "d/f"} {
		steps = append(steps, name(look, path))
	}
	outcomes := c.outcomes(t, c.disk, steps)
	mustSucceed(t, steps, outcomes)
	return outcomes
}
