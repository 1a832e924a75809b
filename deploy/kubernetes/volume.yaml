# deploy/helm/render writes this file from the chart. See docs/kubernetes.md.
---
# The whole file system, through the gateway of the pod's node. The node needs mount.nfs.
apiVersion: v1
kind: PersistentVolume
metadata:
  name: "bfsd"
  annotations: {helm.sh/resource-policy: keep}
spec:
  capacity: {storage: 4Gi}
  accessModes: [ReadWriteMany]
  persistentVolumeReclaimPolicy: Retain
  storageClassName: ""
  mountOptions: [vers=4, hard, port=12049, nosuid, nodev]
  nfs: {server: 127.0.0.1, path: /}
  nodeAffinity: # only where there is a gateway
    required:
      nodeSelectorTerms:
        - matchExpressions:
            - {key: bfsd/gateway, operator: In, values: ["true"]}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: "bfsd"
  namespace: "default" # that of the pods that use it
  # A deleted claim lasts while a pod uses it. A new install would adopt it, and then lose it.
  annotations: {helm.sh/resource-policy: keep}
spec:
  accessModes: [ReadWriteMany]
  storageClassName: ""
  volumeName: "bfsd"
  resources:
    requests: {storage: 4Gi}
