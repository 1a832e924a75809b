package pacemaker

import "bfsd/replica/wire"

// Dice makes a pacemaker err, for the simulator's check that safety does not depend on it.
type Dice interface {
	// Errs reports whether the next advice or answer is to be random.
	Errs() bool
	// IntN draws a number from 0 to n-1.
	IntN(n int) int
}

// Mislead makes the pacemaker consult dice from now on.
func (p *Pacemaker) Mislead(d Dice) { p.dice = d }

func (p *Pacemaker) errs() bool { return p.dice != nil && p.dice.Errs() }

// answer returns right unless the pacemaker errs.
func (p *Pacemaker) answer(right bool) bool { return right != p.errs() }

// Distort returns its argument unless the pacemaker errs.
func (p *Pacemaker) Distort(a Advice) Advice {
	if !p.errs() {
		return a
	}
	view, coin := p.core.Progress().View, p.dice.IntN(2) == 0
	choices := []Advice{
		{},
		{Probe: true},
		{Join: true},
		{Refuse: &wire.Refuse{View: view, Replica: p.cfg.ID, Stuck: coin, Lacks: wire.Digest{1}}},
		{Blame: &wire.Blame{View: view, Replica: p.cfg.ID, Lost: coin}},
		{Leave: 1 + Reason(p.dice.IntN(int(OldLevel))), Readmit: 1 << p.dice.IntN(len(p.peers))},
	}
	return choices[p.dice.IntN(len(choices))]
}
