# docs/kubernetes.md says how to install the chart. It takes no keys, because Helm would store all
# of them in one Secret. Objects have fixed names, so a namespace holds one cluster.

image:
  repository: bfsd # yours, from make image
  tag: "" # in quotes, or YAML reads 0.10 as 0.1; default: the chart's appVersion
  pullPolicy: IfNotPresent
  pullSecrets: [] # names of Secrets

replica:
  count: 4 # 4, 7, 10 or 13. Change it only together with bfsd member: docs/kubernetes.md
  resources: # enough for a terabyte; more memory caches more files
    requests: {cpu: 500m, memory: 2Gi}
    limits: {memory: 2Gi}
  # Kubernetes refuses to change these three later. Enlarge the claims data-bfsd-I-0 instead.
  storage: 20Gi # at least 8/7 of --max-bytes and 1.5 GiB: docs/limits.md
  storageClassName: "" # default: the default class
  accessMode: "" # ReadWriteOnce or ReadWriteOncePod; default: see docs/kubernetes.md
  nodeSelector: {}
  tolerations: []
  priorityClassName: ""

gateway:
  # The nodes that mount, by their label kubernetes.io/hostname, each with the id of its own
  # [[client]] in cluster.toml. For example: {node-1: 100, node-2: 101}
  nodes: {}
  # Those of them that also listen for other machines, with the Secret bfsd-gateway-ID-tls. They
  # serve only the hosts that the export policy admits: docs/kubernetes.md
  tlsNodes: []
  noReservedPorts: false # they accept ports above 1023, so every account of their client hosts can act as any user
  kind: DaemonSet # one for each node. Or Deployment, whose pod every drain evicts
  imageTag: "" # holds the gateways back while the replicas are upgraded; default: image.tag
  nfsPort: 12049 # on the node's loopback
  statusPort: 12080 # on the node's loopback
  publishStatus: false # serves statusPort on all addresses of the node, as monitoring.enabled does
  resources:
    requests: {cpu: 200m, memory: 256Mi}
    limits: {memory: 1Gi}
  priorityClassName: system-node-critical # the node's other pods wait for the gateway

# A ResourceQuota that admits system-node-critical pods to the namespace. GKE needs it.
priorityQuota: true

# Mounts without nosuid and nodev. Root in any pod that mounts can then leave a program or device
# that makes a user root in another.
allowSuidAndDevices: false

# Gives each claim a directory of its own. Needs csi-driver-nfs.
storageClass:
  enabled: true # the class without a size, whose volumes have no quota
  name: bfsd
  share: / # an existing directory, which will hold those of the claims
  # One more class for each size, also without "enabled". With [10Gi], the class bfsd-10gi has its
  # volumes in /volumes/10gi. An operator makes that directory and its quota: docs/kubernetes.md
  sizes: []
  sizesShare: /volumes
  reclaimPolicy: Retain # Delete removes the files with their claim
  mountPermissions: "" # the mode of a claim's directory, such as "0777"; default: see docs/kubernetes.md

# The whole file system as one volume with its claim. Needs no driver. Helm never deletes the two.
volume:
  enabled: false
  name: bfsd
  claimNamespace: default
  capacity: 4Gi # Kubernetes requires a figure, which limits nothing

# A ServiceMonitor and the alerts. Needs the Prometheus Operator.
monitoring:
  enabled: false
  labels: {} # those by which your Prometheus selects monitors and rules
  tokenSecret: "" # a Secret whose key "token" has the output of bfsd status --token; default: labels have pseudonyms

# Only for helm template: helm install needs the namespace before it starts.
renderNamespace: false
