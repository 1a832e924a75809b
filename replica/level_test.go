package replica_test

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"bfsd/internal/base/tree"
	"bfsd/internal/test/tier"
	"bfsd/internal/test/world"
	"bfsd/replica"
	"bfsd/replica/config"
	"bfsd/replica/store"
	"bfsd/replica/transfer"
	"bfsd/replica/wire"
)

// levelToy is a Toy with feature levels. A raise is an entry in its state, and level 2 executes operations in capitals.
type levelToy struct {
	*replica.Toy

	supported      uint32
	inForce        atomic.Uint32
	propose, voted uint32
}

func newLevelToy(supported uint32) *levelToy {
	s := &levelToy{Toy: replica.NewToy(), supported: supported}
	s.inForce.Store(1)
	return s
}

func (s *levelToy) note() {
	level := uint32(1)
	for _, op := range s.Ops() {
		_, _ = fmt.Sscanf(op, "level %d", &level)
	}
	s.inForce.Store(level)
}

func (s *levelToy) FeatureLevel() uint32   { return s.inForce.Load() }
func (s *levelToy) SupportedLevel() uint32 { return s.supported }
func (s *levelToy) ReadyLevel() uint32     { return s.supported }
func (s *levelToy) AllowLevel(propose, accept uint32) {
	s.propose, s.voted = propose, accept
}

func (s *levelToy) ChoiceLevel(choice []byte) uint32 {
	if len(choice) != 9 {
		return 0
	}
	return uint32(choice[8])
}

func (s *levelToy) Propose(now int64) []byte {
	choice := s.Toy.Propose(now)
	if s.propose > s.FeatureLevel() {
		choice = append(choice, byte(s.propose))
	}
	return choice
}

func (s *levelToy) Check(choice []byte, now int64) error {
	if s.ChoiceLevel(choice) > s.voted {
		return errors.New("a raise that was not agreed on")
	}
	return s.Toy.Check(choice[:min(8, len(choice))], now)
}

func (s *levelToy) Execute(c wire.ClientID, op []byte, _ wire.Pages, choice []byte) []byte {
	if raise := s.ChoiceLevel(choice); raise > s.FeatureLevel() {
		s.Append(fmt.Sprintf("level %d", raise))
		s.note()
	}
	if s.FeatureLevel() > 1 {
		op = bytes.ToUpper(op)
	}
	return s.Toy.Execute(c, op, wire.Pages{}, choice)
}

func (s *levelToy) Rollback(to replica.Snapshot) { s.Toy.Rollback(to); s.note() }

func (s *levelToy) Restore(root wire.Digest, fetch transfer.Fetch, kept func(uint64)) error {
	defer s.note()
	return s.Toy.Restore(root, fetch, kept)
}

func (s *levelToy) Become(t *tree.Snapshot) error {
	defer s.note()
	return s.Toy.Become(t)
}

func (s *levelToy) Load(pairs replica.Pairs) error {
	defer s.note()
	return s.Toy.Load(pairs)
}

// awaitLevel waits until all replicas report that a version is in force.
func awaitLevel(w *world.World, want uint32) {
	w.T.Helper()
	w.Await(func() error {
		for _, r := range w.Replicas {
			if s := r.Status(); s.FeatureLevel == nil || s.FeatureLevel.InForce != want {
				_, err := w.Client("user").Invoke(w.Context(), []byte("next"), false) // only an operation can raise the level
				w.Must(err)
				return fmt.Errorf("level %d is not in force at %s: %+v", want, r.Name, s.FeatureLevel)
			}
		}
		return nil
	})
}

// Replicas are upgraded one at a time to a release with a new level. The level changes for all at one place in the order,
// after the last upgrade, and a restart replays each logged operation at the level of its time.
func TestTheLevelRisesWhenAllReplicasSupportIt(t *testing.T) {
	tier.Slow(t)
	o := toys(config.OS, 16)
	supported := uint32(1)
	o.Service = func() replica.Service { return newLevelToy(supported) }
	world.Run(t, o, func(t *testing.T, w *world.World) {
		c := w.Client("user")
		invokeMany(t, c, "before", 20)
		supported = 2
		for i := range w.Replicas {
			if got := invoke(t, c, "lower", false); !strings.HasSuffix(got, "lower") {
				t.Fatalf("the new level is in force with only %d of 4 replicas upgraded: %q", i, got)
			}
			w.Must(w.Replicas[i].Stop())
			w.Must(w.Replicas[i].Start())
			invokeMany(t, c, "meanwhile", 20)
			if i < 3 {
				if s := w.AwaitEqual(); s.FeatureLevel.InForce != 1 {
					t.Fatalf("after replica %d: %+v", i, s.FeatureLevel)
				}
			}
		}
		awaitLevel(w, 2)
		if got := invoke(t, c, "lower", false); !strings.HasSuffix(got, "LOWER") {
			t.Errorf("the old level is in force with all replicas upgraded: %q", got)
		}
		root := w.AwaitEqual().Root
		for i := range w.Replicas {
			if v := w.Replicas[i].Node().Info().View; v > 4 {
				t.Errorf("replica %d is in view %d: the raise cost more than the restarts did", i, v)
			}
			w.Must(w.Replicas[i].Stop())
		}
		w.Start()
		if got := w.AwaitEqual().Root; got != root {
			t.Errorf("after a restart the root is %s, want %s", got, root)
		}

		// A downgrade is impossible: the earlier release refuses the store and does not change it.
		w.Must(w.Replicas[3].Stop())
		supported = 1
		if _, err := w.Replicas[3].Open(); !errors.Is(err, store.ErrLevel) {
			t.Errorf("the earlier release opens the store: %v", err)
		}
		supported = 2
		w.Must(w.Replicas[3].Start())
		w.AwaitEqual()
	})
}

// A replica that is down holds up the new level, and the others report which one it is.
func TestTheLevelWaitsForAReplicaThatIsAway(t *testing.T) {
	o := toys(config.Memory, 16)
	o.Service = func() replica.Service { return newLevelToy(2) }
	world.Run(t, stopped(o), func(t *testing.T, w *world.World) {
		for i := range 3 {
			w.Must(w.Replicas[i].Start())
		}
		c := w.Client("user")
		invokeMany(t, c, "without", 50)
		w.Until("the replicas to name the one that is away", func() bool {
			s := w.AwaitEqual()
			if s.FeatureLevel.InForce != 1 {
				t.Fatalf("without replica 3: %+v", s.FeatureLevel)
			}
			return fmt.Sprint(s.FeatureLevel.Awaited) == "[3]"
		})
		w.Must(w.Replicas[3].Start())
		awaitLevel(w, 2)
		w.AwaitEqual()
	})
}

// Each stage begins only when all replicas have reached the one before, whatever a faulty replica claims.
func TestAReplicaAgreesOnlyWhenAllAreBound(t *testing.T) {
	others := func(last replica.LevelStages) []replica.LevelStages {
		return []replica.LevelStages{{3, 3, 3}, {3, 3, 3}, last}
	}
	for _, tc := range []struct {
		told          replica.LevelStages
		bound         uint32
		next          replica.LevelStages
		bind, propose uint32
	}{
		{replica.LevelStages{}, 0, replica.LevelStages{3, 0, 0}, 1, 0},
		{replica.LevelStages{3, 0, 0}, 0, replica.LevelStages{3, 0, 0}, 3, 0},
		{replica.LevelStages{3, 0, 0}, 3, replica.LevelStages{3, 3, 0}, 3, 0},
		{replica.LevelStages{3, 3, 0}, 3, replica.LevelStages{3, 3, 0}, 3, 0},
		{replica.LevelStages{1, 9, 9}, 3, replica.LevelStages{3, 3, 0}, 1, 0},
	} {
		next, bind, propose := replica.LevelStages{Supported: 3}.Next(others(tc.told), tc.bound, 1)
		if next != tc.next || bind != tc.bind || propose != tc.propose {
			t.Errorf("told %+v, bound %d: next %+v, bind %d, propose %d", tc.told, tc.bound, next, bind, propose)
		}
	}
	bound := replica.LevelStages{3, 3, 0}
	agreed, _, propose := bound.Next(others(replica.LevelStages{3, 3, 0}), 3, 1)
	if agreed != (replica.LevelStages{3, 3, 3}) || propose != 0 {
		t.Errorf("when all are bound: %+v, propose %d", agreed, propose)
	}
	if _, _, propose := agreed.Next(others(replica.LevelStages{3, 3, 3}), 3, 1); propose != 3 {
		t.Errorf("when all have agreed the primary may raise the level to %d", propose)
	}
}
