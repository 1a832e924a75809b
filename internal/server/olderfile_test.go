package server

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"bfsd/internal/operator"
	"bfsd/replica/auth"
	"bfsd/replica/config"
	"bfsd/replica/wire"
)

// An operator replaces a quorum of the replicas. Its file lacks a gateway and the size that the
// replicas' files have got since, and lists an operator whom they do not.
func TestNewReplicasUndoNoSettings(t *testing.T) {
	simulateChanges(t, nil, func(t *testing.T, c *changer) {
		op := c.operator("op2")
		addGateway(t, op, "laptop")
		c.save(c.first)
		if corrected := must(op.SaveSettings())(t); corrected != nil {
			t.Errorf("a file that only lacks a command's gateway is corrected in %q", corrected)
		}
		revoked := config.Client{ID: 110, Name: "revoked", Operator: true, Key: auth.GenerateKey().Public()}
		edited := *c.first
		edited.Clients = op.Cluster.Clients
		edited.Limits.MaxBytes *= 2
		c.restart(&edited, 0, 1, 2, 3)
		c.await(func() error {
			if size := c.status(0).Files.BytesMax; size != edited.Limits.MaxBytes {
				return fmt.Errorf("the size is still %d", size)
			}
			return nil
		})
		want := must(op.Clients())(t)

		c.first = c.file()
		c.first.Clients = append(c.first.Clients, revoked)
		tuned := *c.first
		tuned.Tunables.ClientSlots++
		c.save(&tuned)
		if _, err := op.SaveSettings(); err == nil || !strings.Contains(err.Error(), "[tunables]") {
			t.Errorf("a file with other tunables: %v", err)
		}
		c.save(c.first)
		if got := strings.Join(must(op.SaveSettings())(t), ", "); got != "max_bytes, client 103 (laptop), client 110 (revoked)" {
			t.Errorf("the older file is corrected in %q", got)
		}
		c.first = c.file()
		for id := range wire.ReplicaID(3) {
			c.change(4, c.newcomer(id))
		}
		if got, size := must(op.Clients())(t), c.status(0).Files.BytesMax; !reflect.DeepEqual(got, want) || size != edited.Limits.MaxBytes {
			t.Errorf("the cluster has %d bytes and the clients %+v, want %+v", size, got, want)
		}
	})
}

// Another operator has given the name of a removed gateway to a new one.
func TestCommandsTakeTheClientsFromTheState(t *testing.T) {
	simulate(t, func(t *testing.T, s *site) {
		s.start(s.first, 0, 1, 2, 3)
		op1, op2 := s.operator("op1"), s.operator("op2")
		must(op1.RemoveClient("desk"))(t)
		addGateway(t, op1, "desk")
		must(op1.SetExports("open", &config.ExportPolicy{Version: must(op1.Exports())(t).Version, Exports: []config.Export{{Path: "/"}}}, true))(t)
		stale := func() *operator.Operator {
			s.save(s.first)
			op2.Cluster = s.file()
			return op2
		}
		keys := must(stale().Keys())(t)
		if len(keys) != 3 || !slices.ContainsFunc(keys, func(k operator.Key) bool { return k.ID == 103 && !k.Configured }) {
			t.Errorf("the keys in force are %+v", keys)
		}
		if _, _, err := stale().CloseExports(nil); err != nil {
			t.Fatal(err)
		}
		replaceKey(t, stale(), "desk")
		s.work(s.gateway(s.file(), s.key("desk")), 1)
	})
}

// The steps of docs/security.md, with a file from before the lost operator's change of replicas.
func TestALostOperatorIsReplacedAfterAChange(t *testing.T) {
	simulateChanges(t, nil, func(t *testing.T, c *changer) {
		c.change(4)
		file := c.file()
		c.dir = t.TempDir() // another machine, which has no chain
		successor := must(operator.Client(file, "op1"))(t)
		key := auth.Identity{Cluster: file.ID, Principal: wire.Principal{Role: wire.RoleClient, ID: 110}, Key: auth.GenerateKey()}
		successor.ID, successor.Key = 110, key.Key.Public()
		c.save(file)
		must(0, os.Mkdir(filepath.Dir(c.keyFile("op1")), 0o700))(t)
		must(0, auth.WriteKeyFile(c.keyFile("op1"), key, nil))(t)
		c.restart(file, 0, 1, 2, 3)
		addGateway(t, c.operator("op1"), "laptop")
	})
}
