package snapshots

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"bfsd/fsstate/fsop"
)

// ErrNoPath says that a path leads nowhere on both sides of a comparison.
var ErrNoPath = errors.New("neither side has that path")

// DiffPath is Diff for what is at or below a clean, absolute path. It compares what each name leads
// to, however that came there, so it reports no renames. Its time depends on the number of names
// below the path, and on the changes of those files.
func DiffPath(with Ask, from, to, path string) ([]Change, error) {
	top, err := ask[*fsop.DiffPathResult](with, &fsop.DiffPath{From: from, To: to, Path: path})
	if err != nil {
		return nil, err
	}
	if top.Before.Ino == 0 && top.After.Ino == 0 {
		return nil, ErrNoPath
	}
	var w descent
	w.enter(path, top.Before, top.After)
	for len(w.open) > 0 {
		asked := w.take()
		a := &fsop.DiffPath{From: from, To: to}
		for _, p := range asked {
			a.Pairs = append(a.Pairs, p.Pair)
		}
		r, err := ask[*fsop.DiffPathResult](with, a)
		if err != nil {
			return nil, err
		}
		if len(r.Pairs) == 0 || len(r.Pairs) > len(asked) {
			return nil, fmt.Errorf("the replicas compared %d of %d files", len(r.Pairs), len(asked))
		}
		w.open = append(w.open, asked[len(r.Pairs):]...)
		for i, part := range r.Pairs {
			w.learn(asked[i], part)
		}
	}
	sortChanges(w.changes)
	return w.changes, nil
}

// descent is a DiffPath in progress.
type descent struct {
	open    []openPair // a stack, so that it does not hold a whole level of the tree
	changes []Change
}

type openPair struct {
	fsop.Pair
	path string
}

// take removes as many pairs as one call may have.
func (w *descent) take() []openPair {
	rest := max(0, len(w.open)-fsop.PairsMax)
	taken := slices.Clone(w.open[rest:])
	w.open = w.open[:rest]
	return taken
}

// enter notes what a path leads to on both sides.
func (w *descent) enter(path string, before, after fsop.FileRef) {
	hasEntries := before.Type == fsop.TypeDirectory || after.Type == fsop.TypeDirectory
	if hasEntries || before.Ino == after.Ino {
		w.open = append(w.open, openPair{fsop.Pair{Before: before.Ino, After: after.Ino}, path})
	}
	switch {
	case before.Ino == after.Ino:
	case before.Type == after.Type && !hasEntries:
		w.note(Changed, after, path)
	default:
		w.note(Removed, before, path)
		w.note(Added, after, path)
	}
}

func (w *descent) learn(p openPair, part fsop.PairDiff) {
	for _, f := range part.Files {
		w.note(kindOf(f), f.File, p.path)
	}
	if part.Slot != 0 {
		p.Slot = part.Slot
		w.open = append(w.open, p)
	}
	for _, n := range part.Names {
		path := strings.TrimSuffix(p.path, "/") + "/" + n.Name
		w.enter(shortened(path, cmp.Or(n.After.Ino, n.Before.Ino)), n.Before, n.After)
	}
}

func (w *descent) note(kind Kind, f fsop.FileRef, path string) {
	if f.Ino != 0 {
		w.changes = append(w.changes, Change{Kind: kind, Type: f.Type, Path: path})
	}
}
