{{- if .Values.renderNamespace }}
---
apiVersion: v1
kind: Namespace
metadata:
  name: {{ quote .Release.Namespace }}
  labels: {pod-security.kubernetes.io/enforce: privileged} # gateways use their node's network
{{- end }}
---
# Gives replica I the name bfsd-I-0.bfsd.{{ .Release.Namespace }}.svc.cluster.local, which is in cluster.toml.
apiVersion: v1
kind: Service
metadata:
  name: bfsd
  namespace: {{ quote .Release.Namespace }}
  labels: { {{- include "bfsd.labels" "replica" -}} }
spec:
  clusterIP: None
  publishNotReadyAddresses: true # replicas must find each other to become ready
  selector: { {{- include "bfsd.labels" "replica" -}} }
  ports:
    - {name: peer, port: 12050}
    - {name: status, port: 12052}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: bfsd
  namespace: {{ quote .Release.Namespace }}
spec:
  minAvailable: {{ sub .Values.replica.count 1 }} # drains take one replica at a time
  selector:
    matchLabels: { {{- include "bfsd.labels" "replica" -}} }
{{- if .Values.priorityQuota }}
---
# GKE admits pods of these priorities only to a namespace that has a quota for them.
apiVersion: v1
kind: ResourceQuota
metadata:
  name: bfsd-priority
  namespace: {{ quote .Release.Namespace }}
spec:
  hard: {pods: 10k} # no limit: an evicted gateway must not wait for the quota
  scopeSelector:
    matchExpressions:
      - {scopeName: PriorityClass, operator: In, values: [system-node-critical, system-cluster-critical]}
{{- end }}
