{{- $gateway := .Values.gateway }}
{{- if eq (int $gateway.nfsPort) (int $gateway.statusPort) }}
{{- fail "gateway.nfsPort and gateway.statusPort must differ" }}
{{- end }}
{{- $labels := include "bfsd.labels" "gateway" }}
{{- $kind := default "DaemonSet" $gateway.kind }}
{{- $scraped := or $gateway.publishStatus .Values.monitoring.enabled }}
{{- $nodeOf := dict }}
{{- range $gateway.tlsNodes }}
{{- if not (hasKey $gateway.nodes .) }}
{{- fail (printf "gateway.tlsNodes has %s, which gateway.nodes lacks" .) }}
{{- end }}
{{- end }}
{{- range $node, $number := $gateway.nodes }}
{{- $id := int $number | toString }}
{{- $tls := has $node (default list $gateway.tlsNodes) }}
{{- with get $nodeOf $id }}
{{- fail (printf "gateway.nodes gives %s and %s the id %s: each node needs its own key (bfsd gateway add)" . $node $id) }}
{{- end }}
{{- $_ := set $nodeOf $id $node }}
---
# The gateway of one node. Every gateway needs its own key, so each has its own {{ $kind }}.
apiVersion: apps/v1
kind: {{ $kind }}
metadata:
  name: bfsd-gateway-{{ $id }}
  namespace: {{ quote $.Release.Namespace }}
  labels: { {{- $labels -}} }
spec:
  {{- if eq $kind "Deployment" }}
  replicas: 1
  strategy: {type: Recreate} # never two with one key
  {{- else }}
  updateStrategy:
    rollingUpdate: {maxSurge: 0} # never two with one key
  {{- end }}
  selector:
    matchLabels: {bfsd/gateway: "{{ $id }}"}
  template:
    metadata:
      labels: { {{- $labels }}, bfsd/gateway: "{{ $id }}"}
      {{- if $scraped }}
      annotations: {prometheus.io/scrape: "true", prometheus.io/port: "{{ $gateway.statusPort }}"}
      {{- end }}
    spec:
      {{- include "bfsd.pod" $ | nindent 6 }}
      nodeSelector: {kubernetes.io/hostname: {{ quote $node -}} }
      tolerations: # the node's other pods need it to unmount, whatever evicts them
        - operator: Exists
      hostNetwork: true # NFS is not authenticated, so it stays on the node's loopback
      dnsPolicy: ClusterFirstWithHostNet
      priorityClassName: {{ quote $gateway.priorityClassName }}
      containers:
        - name: gateway
          image: {{ printf "%s:%s" $.Values.image.repository (coalesce $gateway.imageTag $.Values.image.tag $.Chart.AppVersion) | quote }}
          args: [gateway, --config=/etc/bfsd/cluster.toml, --key=/etc/bfsd-key/key, "--nfs={{ ternary "0.0.0.0" "127.0.0.1" $tls }}:{{ $gateway.nfsPort }}", "--status={{ if $scraped }}0.0.0.0{{ else }}127.0.0.1{{ end }}:{{ $gateway.statusPort }}"]
          env: # not flags, which a gateway that imageTag holds back may not know
            - {name: STATE_DIRECTORY, value: /data}
            {{- if $tls }}
            - {name: BFSD_TLS, value: "on"} # /data does not last, so auto would forget
            - {name: BFSD_TLS_DIR, value: /etc/bfsd-tls}
            {{- if $gateway.noReservedPorts }}
            - {name: BFSD_RESERVED_PORTS, value: "0"}
            {{- end }}
            {{- end }}
          ports: # also a port of the node, so a pod's successor waits for its end
            - {name: status, containerPort: {{ $gateway.statusPort -}} }
          {{- /* The kubelet probes from the node's network, which is also this pod's. */}}
          {{- include "bfsd.container" $ | replace "port: status}" "port: status, host: 127.0.0.1}" | nindent 10 }}
          resources:
            {{- toYaml $gateway.resources | nindent 12 }}
          volumeMounts:
            - {name: cluster, mountPath: /etc/bfsd, readOnly: true}
            - {name: key, mountPath: /etc/bfsd-key, readOnly: true}
            - {name: chain, mountPath: /data}
            {{- if $tls }}
            - {name: tls, mountPath: /etc/bfsd-tls, readOnly: true}
            {{- end }}
      volumes:
        - name: chain # the changes of replicas since cluster.toml
          emptyDir: {}
        - name: cluster
          configMap: {name: bfsd-cluster}
        - name: key
          secret: {secretName: bfsd-gateway-{{ $id }}, defaultMode: 0440}
        {{- if $tls }}
        - name: tls
          secret: {secretName: bfsd-gateway-{{ $id }}-tls, defaultMode: 0440}
        {{- end }}
{{- end }}
