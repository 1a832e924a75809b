package rollout

import (
	"testing"

	"bfsd/internal/admin/doctor"
	"bfsd/replica/auth"
	"bfsd/replica/config"
)

// besideAReplica returns a deployment of m to a machine with replica 0.
func besideAReplica(m *member) *deployment {
	file := &config.Cluster{Replicas: []config.Replica{{Peer: "a.example:12050"}}}
	theirs := *file
	m.host = facts{file: &theirs, said: map[string][]string{"replica": {"replica-0"}, "program": {"installed"}}}
	report := doctor.Report{Replicas: []doctor.Replica{{Up: true}}}
	return &deployment{file: file, members: []*member{m}, report: report}
}

func TestANewcomerDoesNotOverwriteTheKeyOfARunningReplica(t *testing.T) {
	for name, c := range map[string]struct{ runs, hasJoinKey, refused bool }{
		"the old machine under another name": {runs: true, refused: true},
		"the machine of a dead replica":      {},
		"a second run":                       {runs: true, hasJoinKey: true},
	} {
		m := &member{name: "replica-0", role: roleReplica, joins: true, secrets: map[string][]byte{"key": {1}}}
		m.replica.Peer = "alias.example:12050"
		d := besideAReplica(m)
		if c.runs {
			m.host.said["running"] = []string{"installed"}
		}
		if c.hasJoinKey {
			m.host.key = &keyHeader{Public: m.key}
		}
		d.checkKey(m)
		if (d.problems != nil) != c.refused {
			t.Errorf("%s: the problems are %q", name, d.problems)
		}
	}
}

func TestAGatewayDoesNotChangeTheReplicaOnItsMachine(t *testing.T) {
	for name, c := range map[string]struct {
		program       string
		cluster       auth.ClusterID
		both, refused bool
	}{
		"the same program":     {program: "installed"},
		"another program":      {program: "other", refused: true},
		"another cluster":      {program: "installed", cluster: auth.ClusterID{1}, refused: true},
		"the replica is named": {program: "other", both: true},
	} {
		m := &member{name: "desk", role: roleGateway, program: &program{digest: c.program}}
		d := besideAReplica(m)
		d.Restore = true
		d.file.ID = c.cluster
		if c.both {
			d.members = append(d.members, &member{name: "replica-0", role: roleReplica})
		}
		d.checkOwner(m)
		if (d.problems != nil) != c.refused {
			t.Errorf("%s: the problems are %q", name, d.problems)
		}
	}
}

func TestANewGatewayDoesNotChangeAReplicasPermanentSettings(t *testing.T) {
	m := &member{name: "desk", role: roleGateway}
	d := besideAReplica(m)
	d.ReplaceConfig = true
	d.file.FeatureLevel++
	d.checkFiles()
	if d.problems == nil {
		t.Error("the replica would not start again")
	}
}
