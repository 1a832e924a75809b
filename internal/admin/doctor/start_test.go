package doctor

import (
	"path/filepath"
	"strings"
	"testing"

	"bfsd/internal/cluster/clusterdir"
	"bfsd/internal/test/kit"
	"bfsd/replica/config"
)

func TestTheCommandToStartReplicasIsTheOneThatRanThem(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "cluster.toml")
	cluster, err := clusterdir.Plan{Dir: dir, Hosts: []string{"a", "b", "c", "d"}, Port: 12050}.Create(config.Limits{}, nil, nil)
	kit.Must(t, err)
	expect := func(got, want string) {
		t.Helper()
		if !strings.Contains(got, want) {
			t.Errorf("the advice is %q, want %q", got, want)
		}
	}
	const unknown = "systemctl start bfsd-replica@I on the machine of each replica I"
	expect(howToStart(path, nil), unknown)
	expect(howToStartOne(path, cluster, 2), "systemctl start bfsd-replica@2 on c;")

	release, err := clusterdir.Lock(dir) // as bfsd up does, even if it refuses to start
	kit.Must(t, err)
	release()
	expect(howToStart(path, nil), unknown)

	place := clusterdir.DefaultPlace(cluster, path, 2)
	kit.Must(t, clusterdir.RecordUp(dir, []string{"--nfs=127.0.0.2:2049"}, clusterdir.Copy{}), place.Record(nil))
	expect(howToStart(path, nil), "bfsd up --dir "+dir+" --nfs=127.0.0.2:2049")
	expect(howToStart(path, []uint32{0}), "--id 2 --key "+place.KeyFile+" --dir "+place.Dir+"\n")

	place.Dir = "/srv/data"
	kit.Must(t, place.Record([]string{"--rpcbind=serve"}))
	expect(howToStart(path, nil), " --dir /srv/data --rpcbind=serve\non this machine, and "+unknown)
	expect(howToStartOne(path, cluster, 2), "on c, run\nbfsd replica ")
	expect(howToStartOne(path, cluster, 2)+"$", " --dir /srv/data --rpcbind=serve$")
}
