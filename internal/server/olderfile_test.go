package server_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"bfsd/fsstate/fsop"
	"bfsd/internal/admin/operator"
	"bfsd/internal/test/tier"
	"bfsd/replica/auth"
	"bfsd/replica/config"
	"bfsd/replica/wire"
)

// An operator replaces a quorum of the replicas. Its file lacks a gateway and the size that the
// replicas' files have got since, and lists an operator whom they do not.
func TestNewReplicasUndoNoSettings(t *testing.T) {
	tier.Long(t)
	simulateChanges(t, func(c *config.Cluster) { c.Limits.MaxBytes = 32 << 20 }, func(t *testing.T, s *site) {
		op := s.operator("op2")
		addGateway(t, op, "laptop")
		s.save(s.Cluster)
		if corrected := must(op.SaveSettings())(t); corrected != nil {
			t.Errorf("a file that only lacks a command's gateway is corrected in %q", corrected)
		}
		revoked := config.Client{ID: 110, Name: "revoked", Operator: true, Key: auth.GenerateKey().Public()}
		edited := *s.Cluster
		edited.Clients = op.Cluster.Clients
		edited.Limits.MaxBytes *= 2
		s.restart(&edited, 0, 1, 2, 3)
		s.Await(func() error {
			if size := s.Replicas[0].Published().Files.BytesMax; size != edited.Limits.MaxBytes {
				return fmt.Errorf("the size is still %d", size)
			}
			return nil
		})
		want := must(op.Clients())(t)

		s.Cluster = s.file()
		s.Cluster.Clients = append(s.Cluster.Clients, revoked)
		tuned := *s.Cluster
		tuned.Tunables.ClientSlots++
		s.save(&tuned)
		if _, err := op.SaveSettings(); err == nil || !strings.Contains(err.Error(), "[tunables]") {
			t.Errorf("a file with other tunables: %v", err)
		}
		s.save(s.Cluster)
		if got := strings.Join(must(op.SaveSettings())(t), ", "); got != "max_bytes, client 110 (revoked)" {
			t.Errorf("the older file is corrected in %q", got)
		}
		s.Cluster = s.file()
		for id := range wire.ReplicaID(3) {
			s.change(4, s.newcomer(id))
		}
		if got, size := must(op.Clients())(t), s.Replicas[0].Published().Files.BytesMax; !reflect.DeepEqual(got, want) || size != edited.Limits.MaxBytes {
			t.Errorf("the cluster has %d bytes and the clients %+v, want %+v", size, got, want)
		}
	})
}

// Another operator has given the name of a removed gateway to a new one.
func TestCommandsTakeTheClientsFromTheState(t *testing.T) {
	simulate(t, func(t *testing.T, s *site) {
		s.start(s.Cluster, 0, 1, 2, 3)
		op1, op2 := s.operator("op1"), s.operator("op2")
		must(op1.RemoveClient("desk"))(t)
		addGateway(t, op1, "desk")
		must(op1.SetExports("open", &config.ExportPolicy{Version: must(op1.Exports())(t).Version, Exports: []config.Export{{Path: "/"}}}, true))(t)
		stale := func() *operator.Operator {
			s.save(s.Cluster)
			op2.Cluster = s.file()
			return op2
		}
		keys := must(stale().Keys())(t)
		if len(keys) != 3 || !slices.ContainsFunc(keys, func(k operator.Key) bool { return k.ID == 103 && !k.Configured }) {
			t.Errorf("the keys in force are %+v", keys)
		}
		if _, _, err := stale().CloseExports(nil, ""); err != nil {
			t.Fatal(err)
		}
		replaceKey(t, stale(), "desk")
		s.work(s.gateway(s.file(), s.key("desk")).Member, 1)
	})
}

// The replicas restart with a file that lacks one gateway and has another, which is no member.
func TestAnOldFileNeitherDropsNorRevivesAGateway(t *testing.T) {
	simulate(t, func(t *testing.T, s *site) {
		s.start(s.Cluster, 0, 1, 2, 3)
		op := s.operator("op1")
		addGateway(t, op, "laptop")
		want := must(op.Clients())(t)
		old := s.file()
		old.Clients = slices.DeleteFunc(old.Clients, func(c config.Client) bool { return c.Name == "desk" })
		old.Clients = append(old.Clients, config.Client{ID: 110, Name: "deleted", Key: auth.GenerateKey().Public()})
		old.Limits.MaxBytes *= 2
		s.restart(old, 0, 1, 2, 3)
		s.Await(func() error {
			if s.Replicas[0].Published().Files.BytesMax != old.Limits.MaxBytes {
				return errors.New("the file is not taken over")
			}
			return nil
		})
		if got := must(op.Clients())(t); !reflect.DeepEqual(got, want) {
			t.Errorf("the clients are %+v, want %+v", got, want)
		}
		s.work(s.gateway(s.file(), s.key("desk")).Member, 1)
	})
}

// The steps of docs/security.md, with a file from before the lost operator's change of replicas.
func TestALostOperatorIsReplacedAfterAChange(t *testing.T) {
	tier.Long(t)
	simulateChanges(t, nil, func(t *testing.T, s *site) {
		s.change(4)
		file := s.file()
		s.Dir = t.TempDir() // another machine, which has no chain
		key := auth.Identity{Cluster: file.ID, Principal: wire.Principal{Role: wire.RoleClient, ID: 123_456}, Key: auth.GenerateKey()}
		heir := config.Client{ID: 123_456, Name: fsop.HeirName(fsop.Time(time.Now().UnixNano())), Operator: true, Key: key.Key.Public()}
		file.Clients = append(slices.DeleteFunc(file.Clients, func(c config.Client) bool { return c.Operator }), heir)
		s.save(file)
		must(0, os.Mkdir(filepath.Dir(s.keyFile(heir.Name)), 0o700))(t)
		must(0, auth.WriteKeyFile(s.keyFile(heir.Name), key, nil))(t)
		s.restart(file, 0, 1, 2, 3)
		addGateway(t, s.operator(heir.Name), "laptop")
	})
}
