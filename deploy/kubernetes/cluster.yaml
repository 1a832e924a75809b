# deploy/helm/render writes this file from the chart. See docs/kubernetes.md.
---
apiVersion: v1
kind: Namespace
metadata:
  name: "bfsd"
  labels: {pod-security.kubernetes.io/enforce: privileged} # gateways use their node's network
---
# GKE admits pods of these priorities only to a namespace that has a quota for them.
apiVersion: v1
kind: ResourceQuota
metadata:
  name: bfsd-priority
  namespace: "bfsd"
spec:
  hard: {pods: 10k} # no limit: an evicted gateway must not wait for the quota
  scopeSelector:
    matchExpressions:
      - {scopeName: PriorityClass, operator: In, values: [system-node-critical, system-cluster-critical]}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: bfsd
  namespace: "bfsd"
spec:
  minAvailable: 3 # drains take one replica at a time
  selector:
    matchLabels: {app.kubernetes.io/name: bfsd, app.kubernetes.io/component: replica}
---
# Gives replica I the name bfsd-I-0.bfsd.bfsd.svc.cluster.local, which is in cluster.toml.
apiVersion: v1
kind: Service
metadata:
  name: bfsd
  namespace: "bfsd"
  labels: {app.kubernetes.io/name: bfsd, app.kubernetes.io/component: replica}
spec:
  clusterIP: None
  publishNotReadyAddresses: true # replicas must find each other to become ready
  selector: {app.kubernetes.io/name: bfsd, app.kubernetes.io/component: replica}
  ports:
    - {name: peer, port: 12050}
    - {name: status, port: 12052}
