package doctor

import (
	"path/filepath"
	"strings"
	"testing"

	"bfsd/internal/clusterdir"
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
	expect(HowToStart(path, 0), unknown)
	expect(howToStartOne(path, cluster, 2), "systemctl start bfsd-replica@2 on c;")

	release, err := clusterdir.Lock(dir) // as bfsd up does, even if it refuses to start
	kit.Must(t, err)
	release()
	expect(HowToStart(path, 0), unknown)

	place := clusterdir.DefaultPlace(cluster, path, 2)
	kit.Must(t, clusterdir.RecordUp(dir, []string{"--nfs=127.0.0.2:2049"}), place.Record(nil))
	expect(HowToStart(path, 0), "bfsd up --dir "+dir+" --nfs=127.0.0.2:2049")
	expect(HowToStart(path, 1), "--id 2 --key "+place.KeyFile+" --dir "+place.Dir+"\n")

	place.Dir = "/srv/data"
	kit.Must(t, place.Record([]string{"--rpcbind=serve"}))
	expect(HowToStart(path, 0), " --dir /srv/data --rpcbind=serve\non this machine, and "+unknown)
	expect(howToStartOne(path, cluster, 2), " --dir /srv/data --rpcbind=serve on c")
}
