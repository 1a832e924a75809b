{{/* The labels of a component, "replica" or "gateway", as the inside of a flow mapping. */}}
{{- define "bfsd.labels" -}}
app.kubernetes.io/name: bfsd, app.kubernetes.io/component: {{ . }}
{{- end }}

{{- define "bfsd.mountOptions" -}}
vers=4,hard,port={{ .Values.gateway.nfsPort }}{{ if not .Values.allowSuidAndDevices }},nosuid,nodev{{ end }}
{{- end }}

{{/*
The StorageClasses, as a mapping by name. "mode" is the mountPermissions of helm template.
With --reuse-values, the stored values may lack sizesShare.
*/}}
{{- define "bfsd.classes" -}}
{{- $class := .Values.storageClass }}
{{- $classes := dict }}
{{- if $class.enabled }}
  {{- $_ := set $classes $class.name (dict "name" $class.name "share" $class.share "mode" "") }}
{{- end }}
{{- range $class.sizes }}
  {{- $name := printf "%s-%s" $class.name (lower .) }}
  {{- $share := printf "%s/%s" (default "/volumes" $class.sizesShare) (lower .) | clean }}
  {{- $_ := set $classes $name (dict "name" $name "share" $share "mode" "0777") }}
{{- end }}
{{- toYaml $classes }}
{{- end }}

{{/*
The defaults of two fields that Kubernetes refuses to change. An object that exists keeps its value.
helm template cannot see what exists (lookup returns not even an empty list), so its output has
fixed values.

Kubelets before 1.32 may skip fsGroup for ReadWriteOncePod, and then a replica cannot write its disk.
With ReadWriteOnce, the lock in the data directory keeps a second process out.
*/}}
{{- define "bfsd.accessMode" -}}
{{- $mode := "ReadWriteOncePod" }}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace "" }}
  {{- $mode = "ReadWriteOnce" }}
  {{- range .items }}
    {{- if dig "spec" "selector" "matchLabels" "bfsd/replica" "" . }}
      {{- $mode = first (first .spec.volumeClaimTemplates).spec.accessModes }}
    {{- end }}
  {{- end }}
{{- end }}
{{- $mode }}
{{- end }}

{{/* It takes one of bfsd.classes. */}}
{{- define "bfsd.mountPermissions" -}}
{{- $mode := .mode }}
{{- with lookup "storage.k8s.io/v1" "StorageClass" "" "" }}
  {{- $mode = "0777" }}
  {{- range .items }}
    {{- if eq .metadata.name $.name }}
      {{- $mode = dig "parameters" "mountPermissions" "" . }}
    {{- end }}
  {{- end }}
{{- end }}
{{- $mode }}
{{- end }}

{{/* What the pods of replicas and gateways have in common. */}}
{{- define "bfsd.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false # their variables would begin with BFSD_, like the program's own
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
securityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch # or each mount would open the keys on a disk to the group
  seccompProfile: {type: RuntimeDefault}
{{- end }}

{{/* What their containers have in common. */}}
{{- define "bfsd.container" -}}
imagePullPolicy: {{ .Values.image.pullPolicy }}
startupProbe:
  httpGet: {path: /healthz, port: status}
  periodSeconds: 2
  timeoutSeconds: 2
  failureThreshold: 30
livenessProbe: # not /readyz: a restart does not help a member that waits for others
  httpGet: {path: /healthz, port: status}
  timeoutSeconds: 10
  failureThreshold: 6
readinessProbe:
  httpGet: {path: /readyz, port: status}
  periodSeconds: 2
  timeoutSeconds: 5
  failureThreshold: 2
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}
