package worlds

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"bfsd/fsstate/fsop"
	"bfsd/internal/test/tier"
	"bfsd/internal/test/uneven"
	"bfsd/internal/test/world"
	"bfsd/replica/wire"
)

// Each replica restarts with settings of its own. The primary and a client then turn faulty, and try
// the limits. At last the correct replicas execute their logs again, under other settings still.
func TestReplicasWithTheirOwnSettingsReachOneRoot(t *testing.T) {
	tier.Check(t)
	attackUnevenWorlds(t, tier.Seed(t, 1), 6)
}

func TestMoreReplicasWithTheirOwnSettingsReachOneRoot(t *testing.T) {
	tier.Long(t)
	attackUnevenWorlds(t, tier.Seed(t, 1)+6, tier.Stretch[uint64](60, 600))
}

func attackUnevenWorlds(t *testing.T, first, count uint64) {
	for seed := first; seed < first+count; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			world.Run(t, world.Options{Seed: seed, Empty: true, Even: true, Gateways: []string{}, Clients: []string{"user", "faulty"}}, attackUnevenReplicas)
		})
	}
}

func attackUnevenReplicas(t *testing.T, w *world.World) {
	rng := rand.New(rand.NewPCG(w.Options.Seed, 141))
	attack := uneven.Attack{Client: w.Identity("faulty"), Dial: w.Dial, Until: w.Until}
	restart := func(replicas []*world.Replica) {
		attack.Files = uneven.Files(rng, w.Cluster)
		for _, r := range replicas {
			w.Must(r.Stop())
			r.File = attack.Files[r.ID]
		}
		for _, r := range replicas {
			r.Launch()
		}
	}
	create := func(name string) fsop.Handle {
		made, err := world.Call[*fsop.CreateResult](w.Context(), w.Client("user"), &fsop.Create{Dir: attack.Dir, Name: name})
		if made == nil || made.Status != fsop.ENOSPC { // a quorum may have drawn the same max_inodes
			w.Must(err)
		}
		return made.Object
	}
	root, err := world.Call[*fsop.LookupResult](w.Context(), w.Client("user"), &fsop.Resolve{Path: "/"})
	w.Must(err)
	attack.Dir = root.Object
	attack.File = create("file")
	restart(w.Replicas)
	create("restarted")
	w.AwaitCheckpoint()

	lead := primary(w)
	w.Must(lead.Stop())
	before := w.AwaitEqual()
	attack.Primary, attack.View, attack.Executed = w.Identities[lead.ID], wire.View(before.View), wire.Seq(before.Executed)
	attack.Listener, err = lead.Machine.Start().Listen(w.Cluster.Replicas[lead.ID].Peer)
	w.Must(err)
	attack.Run(t, rng)
	w.Until("a proposal of the attack executes, or its view ends", func() bool {
		s := w.Replicas[(lead.ID+1)%4].Status()
		return s.Executed > before.Executed || s.View > before.View
	})
	create("attacked")
	w.AwaitEqual()
	if list, err := world.Call[*fsop.GetAttrResult](w.Context(), w.Client("user"), &fsop.GetAttr{Object: attack.Dir}); err != nil || list.Attr.Nlink <= 2 {
		t.Errorf("the attack has made no directory: %+v, %v", list, err)
	}

	restart(append(w.Replicas[:lead.ID:lead.ID], w.Replicas[lead.ID+1:]...))
	create("replayed")
	w.AwaitCheckpoint()
}
