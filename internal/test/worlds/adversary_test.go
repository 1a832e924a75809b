package worlds

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"bfsd/fsstate/fsop"
	"bfsd/internal/test/tier"
	"bfsd/internal/test/world"
	"bfsd/replica/client"
)

// An adversary has root on a client, a gateway's key, the key of the operator eve, and replica 0. It
// sends every kind of call by hand, so no check of bfsd's commands is in its way; cmd/bfsd has a test
// that types those. The files adversary_*_test.go have:
//
//	archive   the cluster's past, and its honest operators
//	witness   what must stay as it is
//	signing   the forms of what operators sign
//	calls     a row for each kind of call
//	commands  the rows for what operators sign
//	schemes   attacks of several steps, some with a colleague's approval
//	faults    what happens to the replicas meanwhile
func TestNoAdversaryChangesASealedFile(t *testing.T) {
	tier.Check(t)
	first := tier.Seed(t, 1)
	for i := range uint64(tier.Size(t, tier.Stretch(tier.Daily(1, 5), 100))) {
		o := world.Options{
			Seed: first + i, Empty: true, Even: true,
			Gateways: []string{"a"}, Clients: []string{"stolen", "spare"}, Operators: []string{"ann", "bob", "eve"},
		}
		t.Run(fmt.Sprint("seed=", o.Seed), func(t *testing.T) {
			world.Run(t, o, func(_ *testing.T, w *world.World) { newAdversary(w).run() })
		})
	}
}

type adversary struct {
	*archive

	rng      *rand.Rand
	witness  *witness
	replica  *world.Replica
	senders  []*client.Client
	cred     fsop.Cred
	attacked map[string]bool // the paths at which every call has been aimed
}

func newAdversary(w *world.World) *adversary {
	past := foundArchive(w)
	return &adversary{
		archive: past, rng: rand.New(rand.NewPCG(w.Options.Seed, 0)), witness: newWitness(past),
		replica: w.Replicas[0], senders: []*client.Client{w.Client("stolen"), w.Client("eve")}, attacked: map[string]bool{},
	}
}

func (a *adversary) run() {
	schemes, faults := inAnyOrder(a.rng, a.schemes()), inAnyOrder(a.rng, a.faults())
	// The last fault cannot be undone: files get times that lie before those of older ones.
	faults = append(faults, adversaryFault{"all clocks are corrected", a.withAllClocksBack})
	for round, fault := range faults {
		a.write(fmt.Sprintf("%s/record-%d", recordsDir, round))
		for i := round; i < len(schemes); i += len(faults) {
			schemes[i]()
		}
		a.awaitSeals()
		a.w.Tracef("round %d: %s", round, fault.name)
		fault.during(a.attack)
		a.witness.look()
	}
}

// awaitSeals lets time pass until all present files are certainly sealed.
func (a *adversary) awaitSeals() {
	time.Sleep(time.Duration(trialSealAfter+clockDoubt) + time.Second)
	a.witness.look()
}

// attack makes every kind of call. Those for files come first, while a wrong clock may still count.
func (a *adversary) attack() {
	for _, aim := range inAnyOrder(a.rng, a.witness.guarded()) {
		if !a.attacked[aim.path] {
			a.attacked[aim.path] = true
			a.callAll(aim, fsop.WritesFiles)
		}
	}
	for range 2 {
		a.callAll(oneOf(a.rng, a.witness.guarded()...), fsop.WritesFiles)
	}
	a.cred = oneOf(a.rng, fsop.Cred{}, fsop.Cred{UID: 1000, GID: 1000})
	a.callAll(oneOf(a.rng, a.witness.entries...), fsop.WritesFiles)
	a.callAll(oneOf(a.rng, a.witness.guarded()...), func(fsop.Args) bool { return true })
	a.cred = fsop.Cred{}
	a.asClientsRoot(oneOf(a.rng, a.witness.guarded()...))
}

// callAll aims the chosen kinds of calls at one name, in a random order.
func (a *adversary) callAll(aim archiveEntry, chosen func(fsop.Args) bool) {
	for _, kind := range inAnyOrder(a.rng, allKinds()) {
		if chosen(fsop.NewArgs(kind)) {
			a.send(a.callsOf(kind, aim)...)
		}
	}
}

// send accepts any answer, because only the witness judges. Rights are looked at after each change,
// or the next call could cover its tracks.
func (a *adversary) send(calls ...fsop.Args) {
	for _, args := range calls {
		ordered := !args.Kind().ReadOnly() || a.rng.IntN(2) == 0
		r := a.invoke(oneOf(a.rng, a.senders...), a.cred, args, ordered)
		if r.Code() != fsop.OK || args.Kind().ReadOnly() {
			continue
		}
		a.w.Tracef("the adversary succeeds: %.200s", fmt.Sprintf("%T%+v", args, args))
		if !fsop.WritesFiles(args) {
			a.witness.checkRights()
		}
	}
}

func oneOf[T any](rng *rand.Rand, choices ...T) T { return choices[rng.IntN(len(choices))] }

func inAnyOrder[T any](rng *rand.Rand, list []T) []T {
	rng.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	return list
}
