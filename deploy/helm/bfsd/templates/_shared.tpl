{{/* The labels of a component, "replica" or "gateway", as the inside of a flow mapping. */}}
{{- define "bfsd.labels" -}}
app.kubernetes.io/name: bfsd, app.kubernetes.io/component: {{ . }}
{{- end }}

{{- define "bfsd.mountOptions" -}}
vers=4,hard,port={{ .Values.gateway.nfsPort }}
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
