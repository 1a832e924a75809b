# deploy/helm/render writes this file from the chart. See docs/kubernetes.md.
---
# When the driver deletes a volume, it learns the port only from this Secret.
apiVersion: v1
kind: Secret
metadata:
  name: bfsd-mount-options
  namespace: "bfsd"
stringData:
  mountOptions: vers=4,hard,port=12049,nosuid,nodev
---
# csi-driver-nfs uses its node's network, so it reaches that node's gateway on loopback.
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: "bfsd"
provisioner: nfs.csi.k8s.io
parameters:
  server: 127.0.0.1
  share: "/"
  csi.storage.k8s.io/provisioner-secret-name: bfsd-mount-options
  csi.storage.k8s.io/provisioner-secret-namespace: "bfsd"
reclaimPolicy: Retain
mountOptions: [vers=4, hard, port=12049, nosuid, nodev]
