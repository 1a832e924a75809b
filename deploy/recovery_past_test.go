package deploy_test

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"strings"

	"bfsd/internal/nfsclient"
	"bfsd/internal/test/harness"
	"bfsd/internal/test/kit"
	"bfsd/nfs/nfs3"
	"bfsd/nfs/rpc"
)

const (
	// installGateway stands for install, which would also mount the gateway. That takes a kernel.
	installGateway = `cp bfsd/cluster.toml /etc/bfsd
install -D -m 600 -o bfsd-gateway bfsd/gateway-100/key /etc/bfsd/gateway/key
systemctl restart bfsd-gateway`

	// installMirror keeps the mirror's newer cluster.toml from the replicas, which share its machine.
	installMirror = `cp bfsd/cluster.toml /etc/bfsd/mirror.toml
cp /etc/bfsd/cluster.toml replicas.toml
bfsd/install mirror
tee bfsd/cluster.toml <replicas.toml >/etc/bfsd/cluster.toml`

	laptopAddress = "127.0.0.3:12049"
	laptopUnit    = "User=root\nRestartSec=1\nExecStart=/usr/local/bin/bfsd gateway --config /root/laptop/cluster.toml --key /root/laptop/key --nfs " + laptopAddress + "\n"

	// ownDisks makes mount points of stores 0 and 2 and of the mirror, and a link of store 3.
	ownDisks = `cd /var/lib/bfsd
for i in 0 2 3; do
  systemctl stop bfsd-replica@$i
  mv replica-$i/store ../disk-$i
  if [ $i = 3 ]; then
    ln -s /var/lib/disk-3 replica-3/store
  else
    mkdir replica-$i/store
    mount -t tmpfs disk replica-$i/store
    cp -a ../disk-$i/. replica-$i/store
  fi
  systemctl start bfsd-replica@$i
done
mkdir ../bfsd-mirror
mount -t tmpfs disk ../bfsd-mirror
bfsd wait`
)

// livePast gives the cluster its machines, and changes that the replicas' cluster.toml lacks.
func (r *rescuer) livePast() {
	files := r.hosts[obedientHost].files
	outputOf(r.t, "cp", "bfsd-gateway.service", files+"/etc/systemd/system")
	kit.Write(r.t, files+"/etc/systemd/system/laptop.service", laptopUnit, 0o644)
	kit.Write(r.t, files+"/root/bfsd/install-gateway", installGateway, 0o644)
	kit.Write(r.t, files+"/root/bfsd/install-mirror", installMirror, 0o644)
	mirrorUnit := strings.ReplaceAll(kit.Read(r.t, "bfsd-mirror.service"), "cluster.toml", "mirror.toml")
	kit.Write(r.t, files+"/etc/systemd/system/bfsd-mirror.service", mirrorUnit, 0o644)
	r.do(ownDisks)
	r.do("bfsd gateway add laptop; for name in gateway laptop backup; do bfsd key replace --member $name; done")
	r.do("bfsd tls enable laptop laptop.example; bfsd machine add office --export / --via laptop")
	r.do("mkdir /root/laptop /root/job; mv gateway-103/tls /root/laptop; mv machine-office /root")
	r.renewByHand("gateway-103", "backup-101")
	r.do("id bfsd-gateway || useradd --system --user-group bfsd-gateway; mv gateway-100 ../bfsd; cd; sh -e bfsd/install-gateway")
	r.typesOnce(r.guide["mirror"][0])
	r.do("bfsd member rotate-keys")
}

// renewByHand gives the laptop and the backup job the operator's cluster.toml, and these keys.
func (r *rescuer) renewByHand(laptop, job string) {
	r.t.Helper()
	r.do(fmt.Sprintf("cp cluster.toml %s/key /root/laptop; cp cluster.toml %s/key /root/job; systemctl restart laptop", laptop, job))
}

// checkMachines fails unless all replicas, both gateways, the machine with a certificate, the backup
// job and the mirror work.
func (r *rescuer) checkMachines() {
	r.t.Helper()
	r.do("bfsd wait; systemctl is-active bfsd-mirror; systemctl restart bfsd-mirror") // instead of ten minutes
	r.compare()
	r.through(laptopAddress)
	r.checkOffice()
	r.do("cd /root/job; bfsd export --key key --force --output last.tar; tar -xOf last.tar bfsd-backup/files/home/alice | grep 'only copy'")
	r.await("journalctl _PID=$(systemctl show -p MainPID bfsd-mirror | cut -d = -f 2) | grep 'signed by'")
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
