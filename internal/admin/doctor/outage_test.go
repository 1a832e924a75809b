package doctor

import (
	"strings"
	"testing"

	"bfsd/internal/cluster/clusterdir"
	"bfsd/internal/test/tier"
	"bfsd/replica/config"
	"bfsd/replica/observe"
)

func (p *patient) stop(ids ...int) {
	for _, id := range ids {
		p.peers[id].Close()
		p.pages[id].Close()
	}
}

func (p *patient) beginEmpty(replicas int) {
	for i := range replicas {
		p.statuses[i].InDoubt = true
		p.statuses[i].Damage = []string{observe.NoGenesis + "genesis"}
	}
}

func TestAnOutageHasAWayOut(t *testing.T) {
	tier.Slow(t)
	const rescue = "make a new cluster from them: see " + wayOut
	for _, tt := range []struct {
		name      string
		change    func(*patient) // replicas 0 and 1 are in doubt
		want, not string
	}{
		{"two stores are lost", func(*patient) {}, rescue, "by itself"},
		{"or only set aside", func(*patient) {}, undoAdvice, "by itself"},
		{"and a third replica is off", func(p *patient) { p.keepLinks(3); p.stop(3) }, rescue, "Stop no replica"},
		{"there were no stores", func(p *patient) { p.x.cluster.Durability = config.Memory }, "#everything-is-lost", rescue},
		{"two stores of a restored cluster are lost", func(p *patient) { p.beginEmpty(2) }, rescue, "smartctl"},
		{"a restore lacks its genesis", func(p *patient) { p.beginEmpty(4) }, "All replicas began empty. " + forgottenGenesis, rescue},
		{"and one is stopped for the cure", func(p *patient) {
			p.beginEmpty(3)
			p.keepLinks(3)
			p.stop(3)
		}, forgottenGenesis + " Otherwise: Delete no store", "#everything-is-lost"},
		{"one is rejoining", func(p *patient) { p.statuses[1].DoubtUntil = 2000 }, "Stop no replica", rescue},
		{"half of a new cluster runs", func(p *patient) { p.keepLinks(2); p.stop(2, 3) }, "Start the others", rescue},
		{"one store is lost, and a replica is off", func(p *patient) { p.statuses[1].InDoubt = false; p.stop(3) }, wayOut, rescue},
		{"or set aside", func(p *patient) { p.statuses[1].InDoubt = false; p.stop(3) }, "replica 0 cannot rejoin. " + undoAdvice, rescue},
		{"and all others work", func(p *patient) { p.statuses[1].InDoubt = false }, "by itself", undoAdvice},
	} {
		t.Run(tt.name, func(t *testing.T) {
			p := newPatient(t)
			p.statuses[0].InDoubt, p.statuses[1].InDoubt = true, true
			tt.change(p)
			p.x.group(t.Context())
			if !strings.Contains(p.text(), tt.want) {
				t.Errorf("no finding says %q:\n%s", tt.want, p.text())
			}
			p.expectNoAdvice(tt.not)
		})
	}
}

func TestStatusAndWaitNameTheWayOut(t *testing.T) {
	p := newPatient(t)
	p.statuses[1].InDoubt, p.statuses[2].InDoubt = true, true
	p.status("replicas 1, 2 have lost data", wayOut)
	observer, err := Observe(p.x.Config)
	p.must(err)
	_, err = observer.Wait(t.Context(), nil, 0, func(string) {})
	if err == nil || !strings.Contains(err.Error(), wayOut) {
		t.Errorf("wait ends with %v", err)
	}
}

func TestNobodyIsToldToStartARunningReplica(t *testing.T) {
	p := newPatient(t)
	for _, r := range p.x.cluster.Replicas {
		p.must(clusterdir.DefaultPlace(p.x.cluster, p.x.Config, r.ID).Record(nil))
	}
	p.pages[1].Close() // as by a firewall
	p.stop(2, 3)
	p.expectWrong("Start the others", "replica 2", "replica 3", "group")
	p.expectNoAdvice("--id 0", "--id 1")
}
