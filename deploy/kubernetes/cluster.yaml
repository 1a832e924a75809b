# deploy/helm/render writes this file from the chart. See docs/kubernetes.md.
---
apiVersion: v1
kind: Namespace
metadata:
  name: "bfsd"
  labels: {pod-security.kubernetes.io/enforce: privileged} # gateways use their node's network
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
