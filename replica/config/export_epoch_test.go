package config

import "testing"

// The policy that bfsd export-policy prints after a shrink must be one that it accepts.
func TestExportsMayNameReplicasThatHaveLeft(t *testing.T) {
	c := &Cluster{Replicas: make([]Replica, 4)}
	if _, ok := c.ExportedTo("replica-6"); ok {
		t.Error("a cluster that has always had four replicas knows replica-6")
	}
	c.Epoch.Number = 1
	if id, ok := c.ExportedTo("replica-6"); id != 6 || !ok || c.FrontEndName(6) != "replica-6" {
		t.Errorf("replica-6 is %d, %v, and 6 is %s", id, ok, c.FrontEndName(6))
	}
	if _, ok := c.ExportedTo("replica-100"); ok {
		t.Error("replica-100 names a gateway")
	}
}
