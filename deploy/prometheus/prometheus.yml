# For a cluster of four with the shipped units; put your hosts in, and list every gateway. The rules
# and the dashboard expect these job names. The status addresses speak plain HTTP: keep them on a
# network that you trust. docs/monitoring.md has the drop-in that a gateway needs for its job, and
# the token without which labels have pseudonyms in place of names.
global:
  evaluation_interval: 15s
rule_files:
  - alerts.yml
scrape_configs:
  - job_name: bfsd-replica
    scrape_interval: 15s
    static_configs:
      - targets: ["a.example:12052", "b.example:12052", "c.example:12052", "d.example:12052"]
  - job_name: bfsd-gateway
    scrape_interval: 15s
    static_configs:
      - targets: ["gateway.example:12080"]
        # BfsdGatewayDown pages for a server, ignores a laptop, and is a ticket without this label.
        labels: {machine: server}
  - job_name: bfsd-mirror
    scrape_interval: 15s
    static_configs:
      - targets: [] # with a mirror: ["mirror.example:12090"]
