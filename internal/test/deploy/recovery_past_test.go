package deploy_test

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"

	"bfsd/internal/client/nfsclient"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/nfs/nfs3"
	"bfsd/nfs/rpc"
)

const (
	// The laptop's gateway is started by hand, on the administrator's machine.
	laptopAddress = "127.0.0.3:12049"
	laptopUnit    = "User=root\nRestartSec=1\nExecStart=/usr/local/bin/bfsd gateway --config /root/laptop/cluster.toml --key /root/laptop/key --nfs " + laptopAddress + "\n"

	// ownDisk makes a mount point of the store of replica 0 or 2, and a link of that of replica 3.
	ownDisk = `systemctl stop bfsd-replica@$i
mv $data/store /var/lib/disk
if [ $i = 3 ]; then
  ln -s /var/lib/disk $data/store
else
  mkdir $data/store
  mount -t tmpfs disk $data/store
  cp -a /var/lib/disk/. $data/store
fi
systemctl start bfsd-replica@$i`
)

// installReplicas does so by hand, which leaves no deploy.json.
func (r *rescuer) installReplicas() {
	r.t.Helper()
	for i := range replicaHosts {
		r.inTree(forReplica(r.guide["hand"][0], i))
	}
	r.do("bfsd wait")
}

// livePast gives the cluster its machines, and changes that the replicas' cluster.toml lacks.
func (r *rescuer) livePast() {
	r.installReplicas()
	if r.hasDesk() {
		r.inTree(forClient(r.guide["hand"][0], "gateway", desk, "gateway-100"))
	}
	r.do("rm -rf gateway-100")
	r.at(ownDisk, 0, 2, 3)
	r.do("bfsd wait")

	kit.Write(r.t, r.hosts[obedientHost].files+"/etc/systemd/system/laptop.service", laptopUnit, 0o644)
	r.do("bfsd gateway add laptop --squash none; for name in desk laptop backup; do bfsd key replace $name; done")
	r.do("bfsd tls enable laptop laptop.example; bfsd machine add office --export / --front-end laptop")
	r.do("mkdir /root/laptop /root/job; mv gateway-103/tls /root/laptop; mv machine-office /root")
	r.renewByHand(".", "gateway-103", "backup-101")
	if r.hasDesk() {
		r.do("bfsd deploy desk=desk.example")
	}
	r.sh(offsite, "mkdir /var/lib/bfsd-mirror; mount -t tmpfs disk /var/lib/bfsd-mirror")
	r.do("bfsd backup add-key mirror")
	r.inTree(forClient(r.guide["hand"][0], "mirror", offsite, "backup-104"))
	r.do("bfsd member rotate-keys")
}

// renewByHand gives the laptop and the backup job the cluster.toml of dir, and these keys.
func (r *rescuer) renewByHand(dir, laptop, job string) {
	r.t.Helper()
	r.do(fmt.Sprintf("cd %s; cp cluster.toml %s/key /root/laptop; cp cluster.toml %s/key /root/job; systemctl restart laptop", dir, laptop, job))
}

// checkMachines fails unless all replicas, both gateways, the machine with a certificate, the backup
// job and the mirror work.
func (r *rescuer) checkMachines() {
	r.t.Helper()
	r.do("bfsd wait")
	r.sh(offsite, "systemctl is-active bfsd-mirror; systemctl restart bfsd-mirror") // instead of ten minutes
	r.compare()
	if r.hasDesk() {
		r.sh(desk, "dd if=/mnt/bfsd/home/alice iflag=direct | grep 'only copy'; touch /mnt/bfsd")
	}
	r.checkOffice()
	r.do("cd /root/job; bfsd backup create --key key --force --output last.tar; tar -xOf last.tar bfsd-backup/files/home/alice | grep 'only copy'")
	r.await(`ssh mirror.example 'journalctl _PID=$(systemctl show -p MainPID bfsd-mirror | cut -d = -f 2)' | grep 'signed by'`)
}

// checkOffice finds a file through the laptop, with the machine's first certificate.
func (r *rescuer) checkOffice() {
	r.t.Helper()
	ctx, host := kit.Within(r.t, harness.Patience), r.hosts[obedientHost]
	dir := host.files + "/root/machine-office/"
	own, err := tls.LoadX509KeyPair(dir+"machine.crt", dir+"machine.key")
	kit.Must(r.t, err)
	config := &tls.Config{ServerName: laptop, Certificates: []tls.Certificate{own}, RootCAs: x509.NewCertPool(), NextProtos: []string{"sunrpc"}}
	config.RootCAs.AppendCertsFromPEM([]byte(kit.Read(r.t, dir+"ca.crt")))
	conn, err := host.Dial(ctx, laptopAddress)
	kit.Must(r.t, err)
	secure, err := rpc.StartTLS(ctx, conn, nfs3.Program, nfs3.Version, config)
	kit.Must(r.t, err)
	c := nfsclient.New(secure).As(0, 0)
	defer c.Close()
	root, err := c.Mount(ctx, "/")
	kit.Must(r.t, err)
	_, err = c.Walk(ctx, root, "/home")
	kit.Must(r.t, err)
}
