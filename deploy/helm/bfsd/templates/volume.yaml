{{- if .Values.volume.enabled }}
---
# The whole file system, through the gateway of the pod's node. The node needs mount.nfs.
apiVersion: v1
kind: PersistentVolume
metadata:
  name: {{ quote .Values.volume.name }}
  annotations: {helm.sh/resource-policy: keep}
spec:
  capacity: {storage: {{ .Values.volume.capacity -}} }
  accessModes: [ReadWriteMany]
  persistentVolumeReclaimPolicy: Retain
  storageClassName: ""
  mountOptions: [{{ include "bfsd.mountOptions" . | replace "," ", " }}]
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
  name: {{ quote .Values.volume.name }}
  namespace: {{ quote .Values.volume.claimNamespace }} # that of the pods that use it
  # A deleted claim lasts while a pod uses it. A new install would adopt it, and then lose it.
  annotations: {helm.sh/resource-policy: keep}
spec:
  accessModes: [ReadWriteMany]
  storageClassName: ""
  volumeName: {{ quote .Values.volume.name }}
  resources:
    requests: {storage: {{ .Values.volume.capacity -}} }
{{- end }}
