package missing

import (
	"testing"

	"bfsd/replica/wire"
)

const (
	ms    = int64(1e6)
	body  = 1 << 20
	cross = body / record * ms // the time of a body on the link, which carries a record in a millisecond
	delay = 20 * ms
)

// link is replica 3 of four, which knows the speed of its link.
type link struct {
	*Fetcher
	meter *Meter
	now   int64
	got   [3]int
}

func newLink() *link {
	l := &link{Fetcher: NewFetcher(3, 1, delay, 400*ms), meter: NewMeter(4), now: ms}
	for i := range 3 * cross / ms {
		l.step(int(i*ms/cross), nil)
	}
	l.now += 1000 * ms
	return l
}

const nobody = -1

// step lets a millisecond pass, in which a peer sends a record.
func (l *link) step(from int, needs []Need) []Question {
	if l.now += ms; from != nobody {
		l.meter.Arrived(l.now, wire.Principal{Role: wire.RoleReplica, ID: uint32(from)}, l.got[from], record, body)
		l.got[from] = (l.got[from] + record) % body
	}
	l.Observe(l.meter.Inflow(l.now, 0), 0)
	return l.Plan(l.now, needs)
}

// untilAsked returns the time to the next question, while a peer sends a record at some interval.
func (l *link) untilAsked(from int, every int64, need Need) (int64, Question) {
	for took := int64(0); took < forgotten; took += ms {
		sender := nobody
		if every > 0 && took%every == 0 {
			sender = from
		}
		if list := l.step(sender, []Need{need}); list != nil {
			return took + ms, list[0]
		}
	}
	return forgotten, Question{}
}

func TestAPeerHoldsUpAQuestionOnlyWhileItFillsTheLink(t *testing.T) {
	for name, k := range map[string]struct {
		every, least, most int64
		urgent             bool
	}{
		"it withholds":            {0, delay, delay, false},
		"it begins and stops":     {forgotten, delay, delay + 10*ms, false},
		"it trickles":             {15 * ms, delay, delay + 10*ms, false},
		"it floods":               {ms, 2 * cross, delay + 4*cross, false},
		"it floods, and all wait": {ms, cross, delay + cross, true},
	} {
		l := newLink()
		took, _ := l.untilAsked(0, k.every, Need{Digest: wire.Digest{1}, After: l.now + delay, Urgent: k.urgent})
		if took < k.least || took > k.most {
			t.Errorf("%s: the replica asks after %d ms, want %d to %d", name, took/ms, k.least/ms, k.most/ms)
		}
	}
}

func TestAPeerLosesItsTurnWhenItsBytesStop(t *testing.T) {
	for every, want := range map[int64]int64{0: 2 * delay, 15 * ms: 2 * delay, ms: 2*delay + 4*cross} {
		l, need := newLink(), Need{Digest: wire.Digest{1}}
		_, first := l.untilAsked(nobody, 0, need)
		if took, next := l.untilAsked(int(first.Replica), every, need); took != want || next.Replica == first.Replica {
			t.Errorf("a record every %d ms: replica %d is asked %d ms after %d, want %d ms", every/ms, next.Replica, took/ms, first.Replica, want/ms)
		}
	}
}

// The link has become a thousand times slower, and only the first answer has begun to arrive.
func TestQuestionsDoNotPileUpOnALinkThatHasBecomeSlow(t *testing.T) {
	l, asked := newLink(), 0
	var needs []Need
	for i := range byte(50) {
		needs = append(needs, Need{Digest: wire.Digest{1, i}})
	}
	for i := range 5000 {
		for _, q := range l.step(-min(i%1000, 1), needs) {
			asked += len(q.Digests)
		}
	}
	if asked != 3 {
		t.Errorf("%d bodies are asked for, want one of each peer", asked)
	}
}
