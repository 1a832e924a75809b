# Four replicas and a gateway on one machine, to try bfsd in containers. For real use put each replica on a machine of its
# own: replicas that share a machine fail together.
#
#   bin/release/bfsd init --dir ~/bfsd-containers/cluster --hosts 127.0.0.1,127.0.0.1,127.0.0.1,127.0.0.1 --max-bytes 1GiB
#   sudo chown -R 65532:65532 ~/bfsd-containers/cluster
#   cp deploy/container/compose.yaml ~/bfsd-containers
#   docker compose -f ~/bfsd-containers/compose.yaml up -d
#   mount -t nfs -o port=12049,nosuid,nodev 127.0.0.1:/ /mnt
#
# All containers use the loopback of a Linux host, ports 12049 to 12061 and 12080, which has the status page. So the gateway
# knows which account calls. Behind a published port, every account of the host could act as root.
name: bfsd

x-replica: &replica
  image: bfsd
  restart: unless-stopped
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  network_mode: host
  # A replica needs 1.2 GiB. With 2.7 GiB it keeps 1 GiB of files in memory (docs/limits.md).
  mem_limit: 4g
  ulimits:
    nofile: 65536

services:
  replica-0:
    <<: *replica
    command: [replica, --config=/etc/bfsd/cluster.toml, --id=0, --key=/etc/bfsd/key, --dir=/data]
    volumes: ["./cluster/cluster.toml:/etc/bfsd/cluster.toml:ro", "./cluster/replica-0/key:/etc/bfsd/key:ro", "data-0:/data"]
  replica-1:
    <<: *replica
    command: [replica, --config=/etc/bfsd/cluster.toml, --id=1, --key=/etc/bfsd/key, --dir=/data]
    volumes: ["./cluster/cluster.toml:/etc/bfsd/cluster.toml:ro", "./cluster/replica-1/key:/etc/bfsd/key:ro", "data-1:/data"]
  replica-2:
    <<: *replica
    command: [replica, --config=/etc/bfsd/cluster.toml, --id=2, --key=/etc/bfsd/key, --dir=/data]
    volumes: ["./cluster/cluster.toml:/etc/bfsd/cluster.toml:ro", "./cluster/replica-2/key:/etc/bfsd/key:ro", "data-2:/data"]
  replica-3:
    <<: *replica
    command: [replica, --config=/etc/bfsd/cluster.toml, --id=3, --key=/etc/bfsd/key, --dir=/data]
    volumes: ["./cluster/cluster.toml:/etc/bfsd/cluster.toml:ro", "./cluster/replica-3/key:/etc/bfsd/key:ro", "data-3:/data"]
  gateway:
    <<: *replica
    mem_limit: 1g
    command: [gateway, --config=/etc/bfsd/cluster.toml, --key=/etc/bfsd/key, "--nfs=127.0.0.1:12049", "--status=127.0.0.1:12080"]
    volumes: ["./cluster/cluster.toml:/etc/bfsd/cluster.toml:ro", "./cluster/gateway-100/key:/etc/bfsd/key:ro"]

volumes:
  data-0: {}
  data-1: {}
  data-2: {}
  data-3: {}
