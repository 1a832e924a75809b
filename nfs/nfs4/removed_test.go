package nfs4_test

import (
	"bytes"
	"testing"
	"testing/synctest"
	"time"

	"bfsd/fsstate/fsop"

	"github.com/buildbarn/go-xdr/pkg/protocols/nfsv4"
)

// replace has the desk put a new file in place of the laptop's.
func (p *twoMachines) replace() {
	p.t.Helper()
	p.wants("OK", "WRITE", write(p.lock, 0, "old"))
	p.desk.do(okay, root, creating("new", guarded(modeAttr(0o666))), write(current, 0, "new"), closing(current), root, save, rename("new", "f"))
}

// minutes lets time pass in which the replicas do their upkeep, and clients call as seldom as Linux.
func (p *twoMachines) minutes(n int, clients ...*client) {
	for range n {
		for range 2 {
			time.Sleep(30 * time.Second)
			p.mu.Lock()
			p.fs.Invoke(0, &fsop.Op{Args: &fsop.Upkeep{}}, fsop.Time(time.Now().UnixNano()))
			p.mu.Unlock()
		}
		for _, c := range clients {
			c.flags()
		}
		synctest.Wait()
	}
}

func (p *twoMachines) reads(want string) {
	p.t.Helper()
	if got := dataOf(p.laptop.do(okay, p.file, read(anonymous, 0, 100))[1]); string(got) != want {
		p.t.Errorf("the open file has %q, want %q", got, want)
	}
}

func TestAnOpenFileOutlivesItsName(t *testing.T) {
	withTwoMachines(t, func(p *twoMachines) {
		c := p.laptop
		fh, id := c.handle(p.file), c.attr(nfsv4.FATTR4_FILEID, p.file)
		p.replace()
		p.minutes(10, c)
		p.wants("OK", "WRITE", write(p.lock, 3, "er"))
		counts := p.own.count()
		if p.reads("older"); counts[fsop.KindRead].Load() != 1 {
			t.Error("the gateway has forgotten that the file is removed")
		}
		if !bytes.Equal(c.handle(p.file), fh) || c.attr(nfsv4.FATTR4_FILEID, p.file) != id || c.attr(nfsv4.FATTR4_NUMLINKS, p.file) != 0 {
			t.Error("the file has another handle, another id, or a link")
		}
		p.wants("STALE", "a new OPEN", reopening(&nfsv4.OpenClaim4_CLAIM_FH{}))
		c.do(nfsv4.NFS4ERR_STALE, p.file, save, root, link("back"))
		p.own.mount("127.0.0.2", "guest", 1).do(nfsv4.NFS4ERR_STALE, p.file, read(anonymous, 0, 1))
		if got := c.contents("f"); got != "new" {
			t.Errorf("the name leads to %q", got)
		}
		p.reads("older")
		p.wants("OK", "CLOSE", closing(p.open))
		p.wants("STALE", "READ after CLOSE", read(anonymous, 0, 1))
	})
}

func TestARemovedFileIsReclaimedAfterARestart(t *testing.T) {
	withTwoMachines(t, func(p *twoMachines) {
		p.replace()
		p.own.server.Close()
		p.minutes(3)
		p.laptop.conn = p.gateway(100).connect("127.0.0.1")
		p.reads("old")
		p.wants("STALE", "a new OPEN", reopening(&nfsv4.OpenClaim4_CLAIM_FH{}))
		p.laptop.reclaim(p.file, reopening(&nfsv4.OpenClaim4_CLAIM_PREVIOUS{}), reclaiming(0, toEnd))
		p.minutes(10, p.laptop)
		p.reads("old")
		p.wants("DENIED", "another owner", lockTest("another", nfsv4.WRITE_LT, 0, 1))
	})
}

func TestOnlyRemovedFilesOfLiveClientsAreRenewed(t *testing.T) {
	withTwoMachines(t, func(p *twoMachines) {
		own, other := p.own.count(), p.other.count()
		for range 10 {
			open := p.desk.state(root, opening("f", forReading))
			pass(20*time.Second, p.laptop, p.desk)
			p.desk.do(okay, p.file, closing(open))
		}
		if finds, keeps := other[fsop.KindFindRemoved].Load(), own[fsop.KindKeepRemoved].Load(); finds+keeps > 0 {
			t.Errorf("%d queries for short opens, and %d renewals of a file with a name", finds, keeps)
		}
		p.replace()
		p.minutes(4)
		p.wants("STALE", "READ after four silent minutes", read(p.open, 0, 1))
		p.wants("OK", "CLOSE", closing(p.open))
	})
}

func TestLocksOfARemovedFileGoOn(t *testing.T) {
	withTwoMachines(t, func(p *twoMachines) {
		notices := p.withBackChannel()
		wait := locking(p.desk.state(root, opening("f", forBoth)), "waiter", nfsv4.WRITEW_LT, 0, toEnd)
		p.replace()
		p.desk.do(nfsv4.NFS4ERR_DENIED, p.file, wait)
		if flags := pass(20*time.Second, p.laptop); flags != 0 || len(notices) > 0 {
			t.Errorf("the holder gets flags %#x, and the waiter %d callbacks", flags, len(notices))
		}
		p.minutes(3, p.desk)
		p.desk.do(okay, p.file, wait)
		p.wants("EXPIRED", "WRITE under the lost lock", write(p.lock, 0, "x"))
	})
}

func TestACopyGoesOnWhenItsFilesAreRemoved(t *testing.T) {
	for _, names := range [][]string{{"from", "to"}, {"to", "from"}} {
		c, _ := start42(t)
		from, to := c.newFile("from"), c.newFile("to")
		c.do(okay, from, write(anonymous, 0, "ab"))
		for i, name := range names {
			c.do(okay, root, remove(name))
			c.copied(from, to, 0, uint64(2*i), 2)
		}
		if got := dataOf(c.do(okay, to, read(anonymous, 0, 10))[1]); string(got) != "abab" {
			t.Errorf("the copy has %q", got)
		}
	}
}

func TestAWriteThatIsRepeatedAcrossARemovalHappensOnce(t *testing.T) {
	for _, removedFirst := range []bool{false, true} {
		withTwoMachines(t, func(p *twoMachines) {
			p.desk.do(okay, root, mkdir("elsewhere"))
			p.own.export(fsop.Export{Path: "/"}, fsop.Export{Path: "/elsewhere"})
			open := p.desk.state(root, opening("f", forBoth))
			if removedFirst {
				p.desk.do(okay, root, remove("f"))
				p.reads("")
			}
			p.laptop.do(okay, p.file, write(p.open, 0, "first"))
			p.desk.status(root, remove("f"))
			p.desk.do(okay, p.file, write(open, 0, "later"))
			p.own.server.Close()
			p.laptop.conn = p.gateway(100).connect("127.0.0.1")
			p.laptop.repeat(okay, p.file, write(p.open, 0, "first"))
			p.reads("later")
		})
	}
}
