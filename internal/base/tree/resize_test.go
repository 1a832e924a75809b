package tree

import "testing"

func TestACacheShrinksAtOnceAndGrowsAgain(t *testing.T) {
	const pages, few = 1000, 100
	tr, want, stored := pagesOf(pages, 2*pages)
	stored.store(tr.Snapshot(), want)
	tr.pages.Resize(few * ValueMax)
	if tr.root.inMemory() > few {
		t.Errorf("%d pages are in memory, want %d at most", tr.root.inMemory(), few)
	}
	tr.pages.Resize(2 * pages * ValueMax)
	if !equal(contents(tr.Reader()), want) || tr.root.inMemory() != pages {
		t.Errorf("pages have changed, or only %d of %d have stayed after a read", tr.root.inMemory(), pages)
	}
}

func TestNodesLeaveACacheThatShrinks(t *testing.T) {
	model, cold, _ := coldRow(t, 1<<20)
	contents(cold.Reader())
	before := cold.pages.nodes.taken.Load()
	cold.pages.Resize(4 * ValueMax)
	if cold.Try(func() { cold.Get(Key{Hi: 20}) }) {
		t.Errorf("a leaf has stayed among %d bytes of nodes", before)
	}
	if !equal(contents(cold.Reader()), contents(model.Reader())) {
		t.Error("the trees differ")
	}
}
