package worlds

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"sync"
	"time"

	"bfsd/internal/client/nfsclient"
	"bfsd/internal/test/world"
	"bfsd/nfs/nfs3"
)

// editor changes some aged files, one at a time and through any gateway. Around each change, readers
// at all gateways ask what it concerns. A file changes so rarely that caches keep it.
type editor struct {
	w        *life
	operator *operator
	readers  []*reader
	hits     *hits
	versions versions
	first    *model
	named    int // so many names it has made up
}

const (
	// newName begins each name that the editor makes.
	newName = "new-"
	// editorRest follows each change. A gateway gets no lease for a while after it has delayed one.
	editorRest = 200 * time.Millisecond
)

// newEditor takes two files of each directory that the clerk leaves alone, and makes a subdirectory
// with a hard link to one of them.
func (w *life) newEditor(c *clerk, hits *hits) *editor {
	m, ctx := &model{names: map[entry]int{}}, w.Context()
	add := func(e entry, handle nfs3.FH, a *nfs3.Fattr, content []byte) int {
		n := inode{handle: handle, mode: a.Mode, content: content, crowded: e.name == world.CrowdedDir}
		if a.Type == nfs3.TypeDir {
			n.number = a.FileID
		}
		m.inodes = append(m.inodes, n)
		if e.name != "" {
			m.names[e] = len(m.inodes) - 1
		}
		return len(m.inodes) - 1
	}
	client, root := w.Gateways[0].Mount()
	top, err := client.GetAttr(ctx, root)
	w.Must(err)
	dirs, err := listOnce(ctx, client, m.inodes[add(entry{}, root, &top.Attr, nil)])
	w.Must(err)
	slices.SortFunc(dirs, byName)
	for _, d := range dirs {
		free := w.Aged[d.Name] != nil && !slices.Contains(c.live, d.Name)
		if !free && d.Name != world.CrowdedDir {
			continue
		}
		dir := add(entry{rootDir, d.Name}, d.Object, d.Attr, nil)
		if d.Name == w.layout.nested {
			m.nested = dir
		}
		for _, f := range w.smallestIn(client, m.inodes[dir]) {
			add(entry{dir, f.Name}, f.Object, f.Attr, w.Aged[d.Name][f.Name])
		}
	}
	above := slices.IndexFunc(m.inodes[1:], func(n inode) bool { return n.isDir() && !n.crowded }) + 1
	made, err := client.Mkdir(ctx, m.inodes[above].handle, newName, nfs3.Sattr{})
	w.Must(err)
	link := entry{add(entry{above, newName}, made.Object, made.Attr, nil), newName + "link"}
	m.names[link] = above + 1 // a directory's files follow it
	_, err = client.Link(ctx, m.inodes[above+1].handle, made.Object, link.name)
	w.Must(err)

	e := &editor{w: w, operator: c.operator, hits: hits, first: m}
	e.versions.begin(m)
	for i, g := range w.Gateways {
		_, mortal := w.mounts[i].(*mount4)
		e.readers = append(e.readers, &reader{editor: e, gateway: g, mortal: mortal})
	}
	return e
}

func byName(a, b nfs3.Entry) int { return cmp.Compare(a.Name, b.Name) }

// smallestIn returns two files, which cost little to read.
func (w *life) smallestIn(c *nfsclient.Client, dir inode) []nfs3.Entry {
	files, err := listOnce(w.Context(), c, dir)
	w.Must(err)
	files = slices.DeleteFunc(files, func(f nfs3.Entry) bool { return f.Attr.Type == nfs3.TypeDir })
	slices.SortFunc(files, func(a, b nfs3.Entry) int { return cmp.Or(cmp.Compare(a.Attr.Size, b.Attr.Size), byName(a, b)) })
	return files[:2]
}

// step makes a change. Its readers join the users.
func (e *editor) step(ctx context.Context, rng *rand.Rand, users *sync.WaitGroup) error {
	defer time.Sleep(editorRest)
	now := e.versions.last()
	if rng.IntN(12) != 0 {
		return e.apply(ctx, rng, users, e.draw(now, rng))
	}
	file := now.pick(rng, isFile)
	snapshot, err := e.operator.takeSnapshot(ctx, "")
	if err == nil {
		err = e.apply(ctx, rng, users, now.write(file, rng))
	}
	if err != nil {
		return err
	}
	restore := func(ctx context.Context, _ mount) error {
		return e.operator.restore(ctx, snapshot, path.Join(e.w.layout.home, now.path(file)))
	}
	return e.apply(ctx, rng, users, &edit{what: "restore " + now.path(file), next: now, do: restore, restores: true})
}

func (e *editor) apply(ctx context.Context, rng *rand.Rand, users *sync.WaitGroup, change *edit) error {
	const followed = 2 // questions
	now, m := e.versions.last(), e.w.mounts[rng.IntN(len(e.w.mounts))]
	questions := now.changedIn(change.next)
	rng.Shuffle(len(questions), func(i, j int) { questions[i], questions[j] = questions[j], questions[i] })
	questions = questions[:min(followed, len(questions))]

	// After a short lead the change races with what the caches learn.
	lead, done := world.Span(rng, 10*time.Millisecond, 500*time.Millisecond), make(chan struct{})
	defer close(done)
	for _, r := range e.readers {
		own := fork(rng)
		users.Go(func() {
			if err := r.follow(ctx, own, asClientsAsk(questions...), lead, done); err != nil {
				e.w.failf("a reader: %v", err)
			}
		})
	}
	time.Sleep(lead)

	if change.restores {
		during := now.clone()
		during.restoring = true
		e.versions.begin(during)
	}
	e.w.Tracef("version %d, by %v: %s", e.versions.begin(change.next), m, change.what)
	if err := change.do(ctx, m); err != nil {
		return fmt.Errorf("%s, by %v: %w", change.what, m, err)
	}
	last := change.next.clone()
	if change.made != nil {
		last.inodes[len(last.inodes)-1].handle = change.made
	}
	e.versions.end(last, questions)
	e.w.Tracef("the editor has its result")
	return nil
}
