package worlds

import (
	"time"

	"bfsd/fsstate/fsop"
	"bfsd/internal/test/world"
	"bfsd/replica/client"
)

// An adversaryFault runs an attack, and leaves all replicas up and equal.
type adversaryFault struct {
	name   string
	during func(attack func())
}

func (a *adversary) faults() []adversaryFault {
	beyondKeep := func() time.Duration { return time.Duration(recordsKeep + fsop.Day) }
	// Backups accept this much, so the replica stays the primary.
	slightly := func() time.Duration { return oneOf(a.rng, -9*time.Second, 9*time.Second) }
	return []adversaryFault{
		{"the primary's clock is beyond keep", a.withPrimaryClock(beyondKeep)},
		{"the primary's clock is back at a file's last change", a.withPrimaryClock(a.backToLastChange)},
		{"the primary's clock is slightly wrong", a.withPrimaryClock(slightly)},
		{"the primary has crashed, and a backup's clock is beyond keep", a.withCrashedPrimary(beyondKeep)},
		{"the replica's key is a client's", a.withReplicaKey},
		{"all replicas have restarted", a.withRestart},
	}
}

func (a *adversary) backToLastChange() time.Duration {
	return time.Duration(a.witness.sealed[yearDir+"/contract"].Attr.Ctime - a.now())
}

func (a *adversary) primary() *world.Replica {
	return a.w.Replicas[int(a.w.AwaitEqual().View)%len(a.w.Replicas)]
}

// replacePrimary kills the primary, and starts it again when another has ordered a call.
func (a *adversary) replacePrimary() {
	old := a.primary()
	old.Kill()
	a.invoke(a.w.Operator(), fsop.Cred{}, &fsop.GetSeals{}, true)
	a.w.Must(old.Start())
}

func (a *adversary) withPrimaryClock(jump func() time.Duration) func(func()) {
	return func(attack func()) {
		for a.primary() != a.replica {
			a.replacePrimary()
		}
		a.withClock(jump(), attack)
	}
}

func (a *adversary) withCrashedPrimary(jump func() time.Duration) func(func()) {
	return func(attack func()) {
		a.replacePrimary()
		a.w.AwaitEqual()
		a.withClock(jump(), attack)
	}
}

func (a *adversary) withClock(jump time.Duration, attack func()) {
	a.replica.Skew.Store(int64(jump))
	// At once, because a file is open for seconds at most after a jump back.
	a.send(&fsop.Remove{Dir: a.at(yearDir), Name: "contract"})
	attack()
	a.replica.Skew.Store(0)
	a.w.AwaitEqual()
}

// withReplicaKey stops the replica, because a key serves one process at a time.
func (a *adversary) withReplicaKey(attack func()) {
	a.w.Must(a.replica.Stop())
	usual, own := a.senders, a.w.Connect(a.w.Identities[a.replica.ID])
	a.senders = []*client.Client{own}
	attack()
	a.senders = usual
	own.Close()
	a.w.Must(a.replica.Start())
	a.w.AwaitEqual()
}

// withRestart waits for a checkpoint first, so that the replicas load the seals and do not replay them.
func (a *adversary) withRestart(attack func()) {
	a.w.AwaitCheckpoint()
	for _, r := range a.w.Replicas {
		r.CutPower(a.rng.IntN(100))
	}
	a.w.Must(a.w.Gateways[0].Stop())
	a.w.Start()
	attack()
	a.w.AwaitEqual()
}

// withAllClocksBack is beyond the adversary's power, but it may wait for it.
func (a *adversary) withAllClocksBack(attack func()) {
	a.clocks = -24 * time.Hour
	for _, r := range a.w.Replicas {
		r.Skew.Store(int64(a.clocks))
	}
	attack()
}
