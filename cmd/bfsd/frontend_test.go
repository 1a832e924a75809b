package main

import (
	"strings"
	"testing"

	"bfsd/replica/config"
)

func TestReadsTakeTurnsOnlyOnACrowdedMachine(t *testing.T) {
	for _, tt := range []struct {
		hosts string
		cores int
		want  bool
	}{
		{"127.0.0.1 127.0.0.1 127.0.0.1 localhost", 2, true},
		{"127.0.0.1 127.0.0.1 127.0.0.1 127.0.0.1", 4, true},
		{"127.0.0.1 127.0.0.1 127.0.0.1 127.0.0.1", 5, false},
		{"127.0.0.1 b.example c.example d.example", 1, false},
		{"a.example", 1, false},
	} {
		cluster := &config.Cluster{}
		for host := range strings.FieldsSeq(tt.hosts) {
			cluster.Replicas = append(cluster.Replicas, config.Replica{Peer: host + ":12050"})
		}
		if got := sharesCores(cluster, tt.cores); got != tt.want {
			t.Errorf("replicas on %s, %d cores: %t, want %t", tt.hosts, tt.cores, got, tt.want)
		}
	}
}
