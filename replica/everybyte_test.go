package replica_test

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"

	"bfsd/internal/server/fsservice"
	"bfsd/internal/test/tier"
	"bfsd/internal/test/world"
	"bfsd/replica"
	"bfsd/replica/config"
	"bfsd/replica/wire"
)

// memory is what a replica knows after reading its store.
type memory struct {
	view              wire.View
	executed          wire.Seq
	committed, stable wire.Seq
	root              wire.Digest
}

// remembered replays a node's log, as Run does first.
func remembered(n *replica.Node) (_ memory, err error) {
	defer fsservice.CatchLostPage(&err)
	n.Driver().Begin()
	info := n.Driver().Info()
	s := n.Service().Snapshot()
	defer s.Release()
	return memory{info.View, info.Executed, info.Committed, info.Stable.Seq, s.Root()}, nil
}

// Bytes of a stopped replica's store are changed, one at a time, and the replica started. It must
// remember everything, or know what it lacks, or refuse to start and say what to do. If it lacks
// votes, it is in doubt, and its state is a checkpoint signed by f+1 replicas, or empty.
func TestAnyByteOfAStoreMayChange(t *testing.T) {
	tier.Long(t)
	world.Run(t, nodes(config.OS, 16), func(t *testing.T, w *world.World) {
		u, victim := newUser(w), w.Replicas[2]
		for i := range 20 { // the log behind the second checkpoint has a large file
			if i == 10 { // so that it has tables, too
				w.Must(victim.Stop())
				w.Must(victim.Start())
			}
			u.write(1)
			w.AwaitEqual()
		}
		w.Stop()
		files := storeOf(w, victim)
		node, err := victim.Open()
		w.Must(err)
		whole, err := remembered(node)
		err = errors.Join(err, u.findIn(node.Service().Snapshot()))
		node.Close()
		if err != nil || whole.executed <= whole.stable || whole.stable == 0 || len(node.Damage()) > 0 || len(files["blocks"]) == 0 {
			t.Fatalf("the untouched store holds %+v, damage %v, %v; want a checkpoint with blocks, and a log behind it", whole, node.Damage(), err)
		}
		for _, name := range slices.Sorted(maps.Keys(files)) {
			outcomes := map[string]int{}
			for _, at := range everyByte(files[name]) {
				files[name][at] ^= 1 << (at % 8)
				setStore(w, victim, files)
				files[name][at] ^= 1 << (at % 8)
				outcome, err := startDamaged(victim, u, whole)
				if err != nil {
					t.Errorf("%s with byte %d of %d changed: %v", name, at, len(files[name]), err)
				}
				outcomes[outcome]++
			}
			t.Logf("%-24s %7d bytes: %v", name, len(files[name]), outcomes)
		}
	})
}

// startDamaged fails for an outcome that is not allowed.
func startDamaged(r *world.Replica, u *user, whole memory) (outcome string, err error) {
	node, err := r.Open()
	if err != nil && advises(err) {
		return "refused", nil
	} else if err != nil {
		return "", fmt.Errorf("it does not start and gives no advice: %w", err)
	}
	defer node.Close()
	got, err := remembered(node)
	doubt, damage := node.Driver().Info().Doubt, node.Damage()
	switch {
	case !doubt && len(damage) == 0:
		if err == nil && got != whole {
			return "", fmt.Errorf("it considers its store undamaged, but remembers %+v instead of %+v", got, whole)
		}
		if err == nil { // a start reads few pages
			err = u.findIn(node.Service().Snapshot())
		}
		if errors.As(err, new(replica.LostPage)) {
			return "misses a page when it reads it", nil
		}
		return "nothing lost", err
	case !doubt && onlyPages(damage) && got.view == whole.view && got.stable == whole.stable:
		return "knows that it lacks pages", err
	case doubt && len(damage) > 0 && damage[0].What != "":
		stable, _ := node.Driver().States().Newest()
		_, unproven := replica.VerifyCertificate(node.Cluster(), stable.At, replica.EncodeCertificate(stable.Proof))
		empty := stable.At.Seq == 0 && got.root == newFiles().Snapshot().Root()
		if !empty && (got.root != stable.At.Root || unproven != nil) {
			return "", errors.Join(fmt.Errorf("it is in doubt, and its state %v is not that of %+v", got.root, stable.At), unproven)
		}
		return "knows that it forgot", err
	}
	return "", fmt.Errorf("in doubt %t, but damage %v", doubt, damage)
}

// everyByte returns the offsets to change: a sample that includes both ends. Of zeros at the end,
// which a log has for records to come, a few are enough.
func everyByte(content []byte) []int {
	used := len(bytes.TrimRight(content, "\x00"))
	stride := max(1, used/tier.Stretch(5, 30))
	var places []int
	for at := 0; at < used; at += stride {
		places = append(places, at)
	}
	for at := used; at < len(content); at += max(1, (len(content)-used)/4) {
		places = append(places, at)
	}
	if size := len(content); size > 0 && places[len(places)-1] != size-1 {
		places = append(places, size-1)
	}
	return places
}
