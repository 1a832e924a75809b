{{- if .Values.monitoring.enabled }}
---
# Lets the ServiceMonitor find the gateways.
apiVersion: v1
kind: Service
metadata:
  name: bfsd-gateway
  namespace: {{ quote .Release.Namespace }}
  labels: { {{- include "bfsd.labels" "gateway" -}} }
spec:
  clusterIP: None
  selector: { {{- include "bfsd.labels" "gateway" -}} }
  ports:
    - {name: status, port: {{ .Values.gateway.statusPort -}} }
{{- range list "replica" "gateway" }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: bfsd-{{ . }}
  namespace: {{ quote $.Release.Namespace }}
  labels: {{ toJson $.Values.monitoring.labels }}
spec:
  selector:
    matchLabels: { {{- include "bfsd.labels" . -}} }
  endpoints:
    - port: status
      interval: 15s
      {{- with $.Values.monitoring.tokenSecret }}
      authorization:
        credentials: {name: {{ quote . }}, key: token}
      {{- end }}
      relabelings:
        - {targetLabel: job, replacement: bfsd-{{ . -}} } # as alerts and dashboard expect
        - targetLabel: instance # a pod's address changes at each restart
          sourceLabels: [__meta_kubernetes_pod_label_bfsd_{{ . }}]
          replacement: {{ . }}-$1
{{- end }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: bfsd
  namespace: {{ quote .Release.Namespace }}
  labels: {{ toJson .Values.monitoring.labels }}
spec:
  groups:
    {{- (.Files.Get "alerts.yml" | fromYaml).groups | required "the chart lacks alerts.yml" | toYaml | nindent 4 }}
    # A pod without an address is no target, so the alerts for up == 0 do not see it.
    - name: bfsd-kubernetes
      rules:
        {{- range $component, $count := dict "replica" .Values.replica.count "gateway" (len .Values.gateway.nodes) }}
        - alert: BfsdPodMissing
          expr: {{ $count }} - (count(up{job="bfsd-{{ $component }}"}) or vector(0)) > 0
          for: 2m
          labels: {severity: page, job: bfsd-{{ $component -}} }
          annotations:
            summary: "{{ $component }}s without a running pod: {{ "{{ $value }}" }}"
            description: kubectl -n {{ $.Release.Namespace }} describe pods says why.
        {{- end }}
{{- end }}
