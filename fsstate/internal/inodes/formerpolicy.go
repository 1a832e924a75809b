package inodes

import (
	"slices"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/layout"
	"bfsd/internal/base/tree"
)

// Under returns the view with another policy.
func (v View) Under(p *Policy) View {
	s := *v.State
	s.Policy, v.State = p, &s
	return v
}

// FormerPolicy returns the policy of the view's time. Like a pair, a policy goes to the newest
// layer before it changes.
func (v View) FormerPolicy() *Policy {
	if v.Past != nil {
		for i := range v.State.Snapshots.Layers {
			if l := &v.State.Snapshots.Layers[i]; l.ID >= v.Past.ID && l.policy != nil {
				return l.policy
			}
		}
	}
	return v.State.Policy
}

func formerPolicyKeys(layer uint64) (first, last tree.Key) {
	return tree.Key{Hi: layout.SnapshotTag, Lo: 3<<62 | layer<<8}, tree.Key{Hi: layout.SnapshotTag, Lo: 3<<62 | layer<<8 | 0xff}
}

// PreservePolicy keeps the policy in force for the snapshots of its time.
func (t *Table) PreservePolicy() {
	if l := t.State.Snapshots.Newest(); l != nil && t.State.FeatureLevel >= fsop.LevelRestore && t.View().Of(l).FormerPolicy() == t.State.Policy {
		t.putFormerPolicy(t.ChangeSnapshots().Newest(), t.View().Policy())
	}
}

// putFormerPolicy gives a valid policy to a layer that may be changed.
func (t *Table) putFormerPolicy(l *Layer, p fsop.Policy) {
	first, last := formerPolicyKeys(l.ID)
	layout.PutLong(t.tree, first, last, fsop.AppendValue(nil, &p))
	l.policy, _ = NewPolicy(p, t.View())
}

// loadFormerPolicy reads a layer's policy, nil if it has none.
func (v View) loadFormerPolicy(layer uint64) (_ *Policy, ok bool) {
	first, last := formerPolicyKeys(layer)
	b := layout.GetLong(v.Reader, first, last)
	var p fsop.Policy
	if b == nil || fsop.DecodeAll(b, &p) != nil {
		return nil, b == nil
	}
	u, err := NewPolicy(p, v)
	return u, err == nil
}

// passPolicyOn takes the policy from a layer that is about to go, and gives it to the one before if
// that has none.
func (t *Table) passPolicyOn(s *snapshots, id uint64) {
	if i, _ := s.LayerOf(id); s.Layers[i].policy != nil {
		if i > 0 && s.Layers[i-1].policy == nil {
			t.putFormerPolicy(&s.Layers[i-1], s.Layers[i].policy.Policy)
		}
		t.tree.DeleteRange(formerPolicyKeys(id))
	}
}

// RenumberFormerPolicies does to the layers' policies what Refound does to the one in force.
func (t *Table) RenumberFormerPolicies(called func(fsop.FrontEnd) fsop.FrontEnd) {
	if s := t.State.Snapshots; s == nil || !slices.ContainsFunc(s.Layers, func(l Layer) bool { return l.policy != nil }) {
		return
	}
	s := t.ChangeSnapshots()
	for i := range s.Layers {
		if l := &s.Layers[i]; l.policy != nil {
			t.putFormerPolicy(l, l.policy.Renumbered(called))
		}
	}
}
