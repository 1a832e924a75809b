{{- if has .Values.replica.storageClassName (include "bfsd.classes" . | fromYaml | keys) }}
{{- fail "replica.storageClassName is the class that these replicas serve: name a class of disks" }}
{{- end }}
{{- $labels := include "bfsd.labels" "replica" }}
{{- $accessMode := or .Values.replica.accessMode (include "bfsd.accessMode" .) }}
{{- range $id := until (int .Values.replica.count) }}
---
# Each replica has its own StatefulSet, so that its node gets no other replica's key.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: bfsd-{{ $id }}
  namespace: {{ quote $.Release.Namespace }}
  labels: { {{- $labels -}} }
spec:
  serviceName: bfsd
  replicas: 1 # never more: two processes with one key look like a liar
  # Rolling updates would restart all StatefulSets at once: use deploy/kubernetes/restart.
  updateStrategy:
    type: OnDelete
    rollingUpdate: null # an existing StatefulSet may have one, which OnDelete forbids
  selector:
    matchLabels: {bfsd/replica: "{{ $id }}"}
  template:
    metadata:
      labels: { {{- $labels }}, bfsd/replica: "{{ $id }}"}
      annotations: {prometheus.io/scrape: "true", prometheus.io/port: "12052"}
    spec:
      {{- include "bfsd.pod" $ | nindent 6 }}
      {{- range $field := list "nodeSelector" "tolerations" "priorityClassName" }}
      {{- with get $.Values.replica $field }}
      {{ $field }}: {{ toJson . }}
      {{- end }}
      {{- end }}
      affinity:
        podAntiAffinity: # two replicas on a node, or in a zone, would fail together
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: { {{- $labels -}} }
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: topology.kubernetes.io/zone
                labelSelector:
                  matchLabels: { {{- $labels -}} }
      containers:
        - name: replica
          image: {{ printf "%s:%s" $.Values.image.repository (coalesce $.Values.image.tag $.Chart.AppVersion) | quote }}
          args: [replica, --config=/etc/bfsd/cluster.toml, --id={{ $id }}, --key=/etc/bfsd-key/key, --dir=/data]
          ports:
            - {name: peer, containerPort: 12050}
            - {name: nfs, containerPort: 12051}
            - {name: status, containerPort: 12052}
          {{- include "bfsd.container" $ | nindent 10 }}
          resources:
            {{- toYaml $.Values.replica.resources | nindent 12 }}
          volumeMounts:
            - {name: cluster, mountPath: /etc/bfsd, readOnly: true}
            - {name: key, mountPath: /etc/bfsd-key, readOnly: true}
            - {name: data, mountPath: /data}
      volumes:
        - name: cluster
          configMap: {name: bfsd-cluster}
        - name: key # after a change of replicas the key lies in /data
          secret: {secretName: bfsd-replica-{{ $id }}, defaultMode: 0440, optional: true}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [{{ $accessMode }}]
        {{- with $.Values.replica.storageClassName }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ $.Values.replica.storage -}} }
{{- end }}
