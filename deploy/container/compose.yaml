# Four replicas and a gateway on one machine, to try bfsd in containers. For real use put each replica on a machine of its
# own: replicas that share a machine fail together.
#
#   bin/release/bfsd init --dir ~/bfsd-containers/cluster --hosts replica-0,replica-1,replica-2,replica-3 --max-bytes 1GiB
#   sudo chown -R 65532:65532 ~/bfsd-containers/cluster
#   cp deploy/container/compose.yaml ~/bfsd-containers
#   docker compose -f ~/bfsd-containers/compose.yaml up -d
#   mount -t nfs -o port=12049 127.0.0.1:/ /mnt
#
# A Prometheus in the network bfsd_cluster scrapes replica-I:12052 and gateway:12080.
name: bfsd

x-replica: &replica
  image: bfsd
  restart: unless-stopped
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  networks: [cluster]
  # A replica needs 1.2 GiB. With 2.7 GiB it keeps 1 GiB of files in memory (docs/limits.md).
  mem_limit: 4g
  ulimits:
    nofile: 65536

services:
  replica-0:
    <<: *replica
    hostname: replica-0
    command: [replica, --config=/etc/bfsd/cluster.toml, --id=0, --key=/etc/bfsd/key, --dir=/data]
    volumes: ["./cluster/cluster.toml:/etc/bfsd/cluster.toml:ro", "./cluster/replica-0/key:/etc/bfsd/key:ro", "data-0:/data"]
  replica-1:
    <<: *replica
    hostname: replica-1
    command: [replica, --config=/etc/bfsd/cluster.toml, --id=1, --key=/etc/bfsd/key, --dir=/data]
    volumes: ["./cluster/cluster.toml:/etc/bfsd/cluster.toml:ro", "./cluster/replica-1/key:/etc/bfsd/key:ro", "data-1:/data"]
  replica-2:
    <<: *replica
    hostname: replica-2
    command: [replica, --config=/etc/bfsd/cluster.toml, --id=2, --key=/etc/bfsd/key, --dir=/data]
    volumes: ["./cluster/cluster.toml:/etc/bfsd/cluster.toml:ro", "./cluster/replica-2/key:/etc/bfsd/key:ro", "data-2:/data"]
  replica-3:
    <<: *replica
    hostname: replica-3
    command: [replica, --config=/etc/bfsd/cluster.toml, --id=3, --key=/etc/bfsd/key, --dir=/data]
    volumes: ["./cluster/cluster.toml:/etc/bfsd/cluster.toml:ro", "./cluster/replica-3/key:/etc/bfsd/key:ro", "data-3:/data"]
  gateway:
    <<: *replica
    mem_limit: 1g
    command: [gateway, --config=/etc/bfsd/cluster.toml, --key=/etc/bfsd/key, "--nfs=0.0.0.0:12049", "--status=0.0.0.0:12080"]
    volumes: ["./cluster/cluster.toml:/etc/bfsd/cluster.toml:ro", "./cluster/gateway-100/key:/etc/bfsd/key:ro"]
    # On loopback only: NFS protects nothing on its way.
    ports: ["127.0.0.1:12049:12049"]

networks:
  cluster: {}

volumes:
  data-0: {}
  data-1: {}
  data-2: {}
  data-3: {}
