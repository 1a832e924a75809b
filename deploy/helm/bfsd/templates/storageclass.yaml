{{- $classes := include "bfsd.classes" . | fromYaml }}
{{- range $classes }}
---
# csi-driver-nfs uses its node's network, so it reaches that node's gateway on loopback.
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: {{ quote .name }}
provisioner: nfs.csi.k8s.io
parameters:
  server: 127.0.0.1
  share: {{ quote .share }}
  {{- with or $.Values.storageClass.mountPermissions (include "bfsd.mountPermissions" .) }}
  mountPermissions: {{ quote . }}
  {{- end }}
  csi.storage.k8s.io/provisioner-secret-name: bfsd-mount-options
  csi.storage.k8s.io/provisioner-secret-namespace: {{ quote $.Release.Namespace }}
reclaimPolicy: {{ $.Values.storageClass.reclaimPolicy }}
mountOptions: [{{ include "bfsd.mountOptions" $ | replace "," ", " }}]
{{- end }}
{{- if $classes }}
---
# When the driver deletes a volume, it learns the port only from this Secret.
apiVersion: v1
kind: Secret
metadata:
  name: bfsd-mount-options
  namespace: {{ quote .Release.Namespace }}
stringData:
  mountOptions: {{ include "bfsd.mountOptions" . }}
{{- end }}
