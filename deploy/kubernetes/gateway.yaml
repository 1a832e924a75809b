# deploy/helm/render writes this file from the chart. See docs/kubernetes.md.
---
# The gateway of one node. Every gateway needs its own key, so each has its own DaemonSet.
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: bfsd-gateway-100
  namespace: "bfsd"
  labels: {app.kubernetes.io/name: bfsd, app.kubernetes.io/component: gateway}
spec:
  updateStrategy:
    rollingUpdate: {maxSurge: 0} # never two with one key
  selector:
    matchLabels: {bfsd/gateway: "100"}
  template:
    metadata:
      labels: {app.kubernetes.io/name: bfsd, app.kubernetes.io/component: gateway, bfsd/gateway: "100"}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false # their variables would begin with BFSD_, like the program's own
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch # or each mount would open the keys on a disk to the group
        seccompProfile: {type: RuntimeDefault}
      nodeSelector: {kubernetes.io/hostname: "node-1"}
      tolerations: # the node's other pods need it to unmount, whatever evicts them
        - operator: Exists
      hostNetwork: true # NFS is not authenticated, so it stays on the node's loopback
      dnsPolicy: ClusterFirstWithHostNet
      priorityClassName: "system-node-critical"
      containers:
        - name: gateway
          image: "bfsd:0.12"
          args: [gateway, --config=/etc/bfsd/cluster.toml, --key=/etc/bfsd-key/key, "--nfs=127.0.0.1:12049", "--status=127.0.0.1:12080"]
          env: # not flags, which a gateway that imageTag holds back may not know
            - {name: STATE_DIRECTORY, value: /data}
          ports: # also a port of the node, so a pod's successor waits for its end
            - {name: status, containerPort: 12080}
          imagePullPolicy: IfNotPresent
          startupProbe:
            httpGet: {path: /healthz, port: status, host: 127.0.0.1}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 30
          livenessProbe: # not /readyz: a restart does not help a member that waits for others
            httpGet: {path: /healthz, port: status, host: 127.0.0.1}
            timeoutSeconds: 10
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: status, host: 127.0.0.1}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 2
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          resources:
            limits:
              memory: 1Gi
            requests:
              cpu: 200m
              memory: 256Mi
          volumeMounts:
            - {name: cluster, mountPath: /etc/bfsd, readOnly: true}
            - {name: key, mountPath: /etc/bfsd-key, readOnly: true}
            - {name: chain, mountPath: /data}
      volumes:
        - name: chain # the changes of replicas since cluster.toml
          emptyDir: {}
        - name: cluster
          configMap: {name: bfsd-cluster}
        - name: key
          secret: {secretName: bfsd-gateway-100, defaultMode: 0440}
