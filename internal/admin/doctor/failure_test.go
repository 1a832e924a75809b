package doctor

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"bfsd/internal/base/resolve"
	"bfsd/internal/cluster/clusterdir"
	"bfsd/internal/cluster/verdict"
	"bfsd/internal/test/tier"
	"bfsd/replica/auth"
	"bfsd/replica/observe"
)

// wrong lists what the findings call wrong.
func (p *patient) wrong() (about []string) {
	for _, f := range p.x.findings {
		if f.Severity == Wrong {
			about = append(about, f.About)
		}
	}
	return about
}

// expectWrong examines the group, and checks what is called wrong and a part of the text.
func (p *patient) expectWrong(text string, about ...string) Report {
	p.t.Helper()
	report := p.x.group(p.t.Context())
	if !slices.Equal(p.wrong(), about) || !strings.Contains(p.text(), text) {
		p.t.Errorf("want %q wrong, and %q; found:\n%s", about, text, p.text())
	}
	return report
}

func (p *patient) expectNoAdvice(words ...string) {
	p.t.Helper()
	for _, f := range p.x.findings {
		for _, word := range words {
			if strings.Contains(f.Advice, word) {
				p.t.Errorf("misleading advice: %v", f)
			}
		}
	}
}

// keepLinks leaves only the links among the first replicas.
func (p *patient) keepLinks(among uint32) {
	for id := range among {
		s := &p.statuses[id]
		for other := range among {
			if other != id {
				s.Linked = append(s.Linked, other)
			}
		}
		s.Peers = len(s.Linked)
	}
}

func TestTwoStoppedReplicasAreBlamedAlone(t *testing.T) {
	p := newPatient(t)
	p.keepLinks(2)
	for _, id := range []int{2, 3} {
		p.peers[id].Close()
		p.pages[id].Close()
	}
	p.status("2 of 4 replicas up, 1 more needed; view 0")
	report := p.expectWrong("Start it: systemctl start bfsd-replica@3", "replica 2", "replica 3", "group")
	if advice := report.howToReplace(p.x.cluster, 3); !strings.HasPrefix(advice, "keep its disk") {
		t.Errorf("during an outage the advice is %q", advice)
	}
	p.pages[1].Close()
	p.statuses[0].Linked, p.statuses[0].Peers = nil, 0
	p.status("1 of 4 replicas up, 2 more needed; view unknown")
}

func TestAReplicaOfAnotherBeginningIsNotToBeReplaced(t *testing.T) {
	p := newPatient(t)
	p.keepLinks(3)
	p.peers[3].Close()
	p.pages[3].Close()
	for id := range 2 {
		p.statuses[id].OtherBeginning = []uint32{3}
	}
	p.status(observe.BegunTwiceManual)
	p.expectWrong(observe.BegunTwiceManual, "replica 3")
	if text := p.text(); strings.Contains(text, "replace") || strings.Contains(text, "Start it") {
		t.Errorf("the advice may cost the last copy:\n%s", text)
	}
}

func TestAFrozenProcessIsNoClosedPort(t *testing.T) {
	tier.Timed(t) // the other replicas must answer within a real second
	p := newPatient(t)
	p.x.Timeout = time.Second
	p.x.cluster.Replicas[2].Status = p.x.cluster.Replicas[2].Peer // only the kernel accepts there
	report := p.expectWrong("its process hangs", "replica 2")
	p.expectNoAdvice("Open that port", "Start")
	if line := report.Line(p.x.cluster); !strings.Contains(line, "replica 2 accepts connections, but does not answer") {
		t.Errorf("status says %q", line)
	}
}

func TestAFrozenProcessBehindAFirewallShowsByItsLinks(t *testing.T) {
	p := newPatient(t)
	p.keepLinks(3)
	p.pages[3].Close()
	p.expectWrong("the others have no connection to it", "replica 3")
}

func TestAnotherProgramAtTheStatusAddressIsNoClosedPort(t *testing.T) {
	p := newPatient(t)
	other := httptest.NewServer(http.NotFoundHandler())
	defer other.Close()
	p.x.cluster.Replicas[2].Status = other.Listener.Addr().String()
	p.expectWrong("its status page does not work: it answered 404")
	p.expectNoAdvice("Open that port")
}

func TestAHangIsNamed(t *testing.T) {
	for want, stall := range map[string]observe.Stall{
		"its disk has not finished a write for 40 s": {DiskMs: 40_000, LoopMs: 20_000},
		"its event loop has not run for 20 s":        {LoopMs: 20_000},
	} {
		p := newPatient(t)
		p.statuses[1].Stall, p.statuses[1].Active = stall, false
		p.expectWrong(want, "replica 1")
		missing := p.status("none of them may fail", want).Unready([]uint32{1}, 0)
		if !strings.Contains(strings.Join(missing, "; "), want) {
			t.Errorf("wait says %q, want %q", missing, want)
		}
	}
}

func TestDoctorDoesNotHangWithTheDisk(t *testing.T) {
	for known, want := range map[int64]string{0: "did not end within", 40_000: "are not checked"} {
		p := newPatient(t)
		release, err := clusterdir.Lock(p.dir(0)) // it runs here
		p.must(err)
		synctest.Test(t, func(t *testing.T) {
			thawed := make(chan struct{})
			defer close(thawed)
			p.x.machine.sync = func(string) (time.Duration, error) {
				<-thawed
				return 0, nil
			}
			report := Report{Replicas: make([]Replica, 4)}
			report.Replicas[0].Stall.DiskMs = known
			if err := p.x.replicaUnlessHung(t.Context(), 0, report); err != nil || !strings.Contains(p.text(), want) {
				t.Errorf("got %v, want %q in:\n%s", err, want, p.text())
			}
		})
		release()
	}
}

func TestAFullDiskKeepsItsWarning(t *testing.T) {
	p := newPatient(t)
	p.statuses[1].Disk = &observe.DiskUse{CapacityBytes: 200 << 20}
	p.statuses[2].Disk = &observe.DiskUse{} // its file system does not tell
	line := p.status("replica 1 has only 0 bytes left", "0 bytes, sync -").Line(p.x.cluster)
	p.x.group(t.Context())
	if !p.found(Warning, "replica 1", "only 0 bytes left") || p.found(Warning, "replica 2", "") || !strings.Contains(line, "only 0 bytes left") {
		t.Errorf("status says %q, and doctor:\n%s", line, p.text())
	}
}

func TestNobodyVouchesForAnotherCluster(t *testing.T) {
	tier.Slow(t)
	for name, replace := range map[string]func(*patient){
		"this release": func(p *patient) {
			for i := range p.statuses {
				p.statuses[i].Cluster = auth.ClusterID{1}.String()
			}
		},
		"in a later epoch": func(p *patient) {
			for i := range p.statuses {
				p.statuses[i].Cluster, p.statuses[i].Epoch = auth.ClusterID{1}.String(), &observe.EpochStatus{Number: 3}
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			p := newPatient(t)
			p.x.Timeout = time.Minute // all answer, however busy the machine is
			replace(p)
			p.status("0 of 4 replicas up", "replica 3 is not at its address: another cluster answers there")
			p.expectWrong("another cluster", "replica 0", "replica 1", "replica 2", "replica 3", "group")
			p.expectNoAdvice("Start", "replace")
			o, err := Observe(p.x.Config)
			p.must(err)
			if _, err := o.Wait(t.Context(), nil, 0, func(string) {}); err == nil || !strings.Contains(err.Error(), "another cluster") {
				t.Errorf("wait ends with %v", err)
			}
		})
	}
}

// Releases before 0.6 do not name their cluster. Uncounted, they would not be recognised as too old.
func TestReplicasOfAnEarlierReleaseCount(t *testing.T) {
	p := newPatient(t)
	for i := range p.statuses {
		p.statuses[i].Cluster = ""
	}
	p.status("4 of 4 replicas up, 1 more may fail")
}

func TestOneReplicaAtTwoAddressesCountsOnce(t *testing.T) {
	p := newPatient(t)
	p.x.cluster.Replicas[3].Status = p.x.cluster.Replicas[2].Status
	p.status("3 of 4 replicas up, none of them may fail", "replica 3 is not at its address: replica 2 answers there")
}

// useNames gives the replicas host names, for which lookup says whether they resolve.
func (p *patient) useNames(lookup func() error) {
	p.t.Cleanup(resolve.Substitute(func(context.Context, string) ([]net.IPAddr, error) {
		if err := lookup(); err != nil {
			return nil, err
		}
		return []net.IPAddr{{IP: net.IPv4(127, 0, 0, 1)}}, nil
	}))
	for i := range p.x.cluster.Replicas {
		r := &p.x.cluster.Replicas[i]
		r.Peer, r.Status = strings.Replace(r.Peer, "127.0.0.1", "a.test", 1), strings.Replace(r.Status, "127.0.0.1", "a.test", 1)
	}
}

func TestASlowLookupIsNamedAndHidesNoReplica(t *testing.T) {
	tier.Timed(t) // the replicas must answer within a real second
	p := newPatient(t)
	p.x.Timeout = time.Second
	p.useNames(func() error {
		time.Sleep(p.x.Timeout + p.x.Timeout/4) // the fault itself
		return nil
	})
	p.expectWrong("looking up a.test takes")
	p.status("4 of 4 replicas up", "looking up a.test takes")
}

func TestAFailedLookupCallsNoReplicaDown(t *testing.T) {
	p := newPatient(t)
	p.useNames(func() error { return &net.DNSError{Err: "i/o timeout", IsTimeout: true} })
	report := p.status("others unknown", "replica 0 cannot be asked: looking up a.test: no answer before the timeout")
	if !report.Verdict.Replicas[0].Is(verdict.Unresolved) || !strings.HasPrefix(report.Line(p.x.cluster), "unknown") {
		t.Errorf("status says %s", report.Line(p.x.cluster))
	}
	p.expectWrong("cannot tell whether the file system works", "replica 0", "replica 1", "replica 2", "replica 3", "group")
	p.expectNoAdvice("Start", "firewall")
}
