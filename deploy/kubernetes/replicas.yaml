# Four replicas, each a StatefulSet of one pod with a Secret and a volume of its own, so that a node sees no key but those of the
# replicas that run on it, and an upgrade touches one replica when you apply one of these. docs/upgrading.md says in which
# order. They are alike but for their number.
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: bfsd-0
  namespace: bfsd
  labels: {app.kubernetes.io/name: bfsd, app.kubernetes.io/component: replica}
spec:
  serviceName: bfsd
  replicas: 1 # never more: two processes with one key look like a liar
  selector:
    matchLabels: {bfsd/replica: "0"}
  template:
    metadata:
      labels: {app.kubernetes.io/name: bfsd, app.kubernetes.io/component: replica, bfsd/replica: "0"}
      annotations: {prometheus.io/scrape: "true", prometheus.io/port: "12052"}
    spec:
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 30
      affinity:
        podAntiAffinity: # two replicas on a node would fail together
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app.kubernetes.io/name: bfsd, app.kubernetes.io/component: replica}
          preferredDuringSchedulingIgnoredDuringExecution: # nor in a zone, if there are as many
            - weight: 100
              podAffinityTerm:
                topologyKey: topology.kubernetes.io/zone
                labelSelector:
                  matchLabels: {app.kubernetes.io/name: bfsd, app.kubernetes.io/component: replica}
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: replica
          image: bfsd:latest # yours, from make image
          args: [replica, --config=/etc/bfsd/cluster.toml, --id=0, --key=/etc/bfsd-key/key, --dir=/data]
          ports:
            - {name: peer, containerPort: 12050}
            - {name: nfs, containerPort: 12051}
            - {name: status, containerPort: 12052}
          startupProbe: # the page is there from the first moment
            httpGet: {path: /status, port: status}
            failureThreshold: 30
            periodSeconds: 2
          readinessProbe:
            httpGet: {path: /status, port: status}
          resources: # enough for a terabyte; more memory caches more files
            requests: {cpu: 500m, memory: 2Gi}
            limits: {memory: 2Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: cluster, mountPath: /etc/bfsd, readOnly: true}
            - {name: key, mountPath: /etc/bfsd-key, readOnly: true}
            - {name: data, mountPath: /data}
      volumes:
        - name: cluster
          configMap: {name: bfsd-cluster}
        - name: key
          secret: {secretName: bfsd-replica-0, defaultMode: 0440}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOncePod]
        resources:
          requests: {storage: 20Gi} # 8/7 of --max-bytes and 1.5 GiB at least: docs/limits.md
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: bfsd-1
  namespace: bfsd
  labels: {app.kubernetes.io/name: bfsd, app.kubernetes.io/component: replica}
spec:
  serviceName: bfsd
  replicas: 1 # never more: two processes with one key look like a liar
  selector:
    matchLabels: {bfsd/replica: "1"}
  template:
    metadata:
      labels: {app.kubernetes.io/name: bfsd, app.kubernetes.io/component: replica, bfsd/replica: "1"}
      annotations: {prometheus.io/scrape: "true", prometheus.io/port: "12052"}
    spec:
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 30
      affinity:
        podAntiAffinity: # two replicas on a node would fail together
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app.kubernetes.io/name: bfsd, app.kubernetes.io/component: replica}
          preferredDuringSchedulingIgnoredDuringExecution: # nor in a zone, if there are as many
            - weight: 100
              podAffinityTerm:
                topologyKey: topology.kubernetes.io/zone
                labelSelector:
                  matchLabels: {app.kubernetes.io/name: bfsd, app.kubernetes.io/component: replica}
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: replica
          image: bfsd:latest # yours, from make image
          args: [replica, --config=/etc/bfsd/cluster.toml, --id=1, --key=/etc/bfsd-key/key, --dir=/data]
          ports:
            - {name: peer, containerPort: 12050}
            - {name: nfs, containerPort: 12051}
            - {name: status, containerPort: 12052}
          startupProbe: # the page is there from the first moment
            httpGet: {path: /status, port: status}
            failureThreshold: 30
            periodSeconds: 2
          readinessProbe:
            httpGet: {path: /status, port: status}
          resources: # enough for a terabyte; more memory caches more files
            requests: {cpu: 500m, memory: 2Gi}
            limits: {memory: 2Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: cluster, mountPath: /etc/bfsd, readOnly: true}
            - {name: key, mountPath: /etc/bfsd-key, readOnly: true}
            - {name: data, mountPath: /data}
      volumes:
        - name: cluster
          configMap: {name: bfsd-cluster}
        - name: key
          secret: {secretName: bfsd-replica-1, defaultMode: 0440}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOncePod]
        resources:
          requests: {storage: 20Gi} # 8/7 of --max-bytes and 1.5 GiB at least: docs/limits.md
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: bfsd-2
  namespace: bfsd
  labels: {app.kubernetes.io/name: bfsd, app.kubernetes.io/component: replica}
spec:
  serviceName: bfsd
  replicas: 1 # never more: two processes with one key look like a liar
  selector:
    matchLabels: {bfsd/replica: "2"}
  template:
    metadata:
      labels: {app.kubernetes.io/name: bfsd, app.kubernetes.io/component: replica, bfsd/replica: "2"}
      annotations: {prometheus.io/scrape: "true", prometheus.io/port: "12052"}
    spec:
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 30
      affinity:
        podAntiAffinity: # two replicas on a node would fail together
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app.kubernetes.io/name: bfsd, app.kubernetes.io/component: replica}
          preferredDuringSchedulingIgnoredDuringExecution: # nor in a zone, if there are as many
            - weight: 100
              podAffinityTerm:
                topologyKey: topology.kubernetes.io/zone
                labelSelector:
                  matchLabels: {app.kubernetes.io/name: bfsd, app.kubernetes.io/component: replica}
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: replica
          image: bfsd:latest # yours, from make image
          args: [replica, --config=/etc/bfsd/cluster.toml, --id=2, --key=/etc/bfsd-key/key, --dir=/data]
          ports:
            - {name: peer, containerPort: 12050}
            - {name: nfs, containerPort: 12051}
            - {name: status, containerPort: 12052}
          startupProbe: # the page is there from the first moment
            httpGet: {path: /status, port: status}
            failureThreshold: 30
            periodSeconds: 2
          readinessProbe:
            httpGet: {path: /status, port: status}
          resources: # enough for a terabyte; more memory caches more files
            requests: {cpu: 500m, memory: 2Gi}
            limits: {memory: 2Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: cluster, mountPath: /etc/bfsd, readOnly: true}
            - {name: key, mountPath: /etc/bfsd-key, readOnly: true}
            - {name: data, mountPath: /data}
      volumes:
        - name: cluster
          configMap: {name: bfsd-cluster}
        - name: key
          secret: {secretName: bfsd-replica-2, defaultMode: 0440}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOncePod]
        resources:
          requests: {storage: 20Gi} # 8/7 of --max-bytes and 1.5 GiB at least: docs/limits.md
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: bfsd-3
  namespace: bfsd
  labels: {app.kubernetes.io/name: bfsd, app.kubernetes.io/component: replica}
spec:
  serviceName: bfsd
  replicas: 1 # never more: two processes with one key look like a liar
  selector:
    matchLabels: {bfsd/replica: "3"}
  template:
    metadata:
      labels: {app.kubernetes.io/name: bfsd, app.kubernetes.io/component: replica, bfsd/replica: "3"}
      annotations: {prometheus.io/scrape: "true", prometheus.io/port: "12052"}
    spec:
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 30
      affinity:
        podAntiAffinity: # two replicas on a node would fail together
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app.kubernetes.io/name: bfsd, app.kubernetes.io/component: replica}
          preferredDuringSchedulingIgnoredDuringExecution: # nor in a zone, if there are as many
            - weight: 100
              podAffinityTerm:
                topologyKey: topology.kubernetes.io/zone
                labelSelector:
                  matchLabels: {app.kubernetes.io/name: bfsd, app.kubernetes.io/component: replica}
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: replica
          image: bfsd:latest # yours, from make image
          args: [replica, --config=/etc/bfsd/cluster.toml, --id=3, --key=/etc/bfsd-key/key, --dir=/data]
          ports:
            - {name: peer, containerPort: 12050}
            - {name: nfs, containerPort: 12051}
            - {name: status, containerPort: 12052}
          startupProbe: # the page is there from the first moment
            httpGet: {path: /status, port: status}
            failureThreshold: 30
            periodSeconds: 2
          readinessProbe:
            httpGet: {path: /status, port: status}
          resources: # enough for a terabyte; more memory caches more files
            requests: {cpu: 500m, memory: 2Gi}
            limits: {memory: 2Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: cluster, mountPath: /etc/bfsd, readOnly: true}
            - {name: key, mountPath: /etc/bfsd-key, readOnly: true}
            - {name: data, mountPath: /data}
      volumes:
        - name: cluster
          configMap: {name: bfsd-cluster}
        - name: key
          secret: {secretName: bfsd-replica-3, defaultMode: 0440}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOncePod]
        resources:
          requests: {storage: 20Gi} # 8/7 of --max-bytes and 1.5 GiB at least: docs/limits.md
