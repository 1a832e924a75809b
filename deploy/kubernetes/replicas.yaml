# deploy/helm/render writes this file from the chart. See docs/kubernetes.md.
---
# Each replica has its own StatefulSet, so that its node gets no other replica's key.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: bfsd-0
  namespace: "bfsd"
  labels: {app.kubernetes.io/name: bfsd, app.kubernetes.io/component: replica}
spec:
  serviceName: bfsd
  replicas: 1 # never more: two processes with one key look like a liar
  # Rolling updates would restart all StatefulSets at once: use deploy/kubernetes/restart.
  updateStrategy:
    type: OnDelete
    rollingUpdate: null # an existing StatefulSet may have one, which OnDelete forbids
  selector:
    matchLabels: {bfsd/replica: "0"}
  template:
    metadata:
      labels: {app.kubernetes.io/name: bfsd, app.kubernetes.io/component: replica, bfsd/replica: "0"}
      annotations: {prometheus.io/scrape: "true", prometheus.io/port: "12052"}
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
      affinity:
        podAntiAffinity: # two replicas on a node, or in a zone, would fail together
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app.kubernetes.io/name: bfsd, app.kubernetes.io/component: replica}
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: topology.kubernetes.io/zone
                labelSelector:
                  matchLabels: {app.kubernetes.io/name: bfsd, app.kubernetes.io/component: replica}
      containers:
        - name: replica
          image: "bfsd:0.12"
          args: [replica, --config=/etc/bfsd/cluster.toml, --id=0, --key=/etc/bfsd-key/key, --dir=/data]
          ports:
            - {name: peer, containerPort: 12050}
            - {name: nfs, containerPort: 12051}
            - {name: status, containerPort: 12052}
          imagePullPolicy: IfNotPresent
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
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: 500m
              memory: 2Gi
          volumeMounts:
            - {name: cluster, mountPath: /etc/bfsd, readOnly: true}
            - {name: key, mountPath: /etc/bfsd-key, readOnly: true}
            - {name: data, mountPath: /data}
      volumes:
        - name: cluster
          configMap: {name: bfsd-cluster}
        - name: key # after a change of replicas the key lies in /data
          secret: {secretName: bfsd-replica-0, defaultMode: 0440, optional: true}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOncePod]
        resources:
          requests: {storage: 20Gi}
---
# Each replica has its own StatefulSet, so that its node gets no other replica's key.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: bfsd-1
  namespace: "bfsd"
  labels: {app.kubernetes.io/name: bfsd, app.kubernetes.io/component: replica}
spec:
  serviceName: bfsd
  replicas: 1 # never more: two processes with one key look like a liar
  # Rolling updates would restart all StatefulSets at once: use deploy/kubernetes/restart.
  updateStrategy:
    type: OnDelete
    rollingUpdate: null # an existing StatefulSet may have one, which OnDelete forbids
  selector:
    matchLabels: {bfsd/replica: "1"}
  template:
    metadata:
      labels: {app.kubernetes.io/name: bfsd, app.kubernetes.io/component: replica, bfsd/replica: "1"}
      annotations: {prometheus.io/scrape: "true", prometheus.io/port: "12052"}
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
      affinity:
        podAntiAffinity: # two replicas on a node, or in a zone, would fail together
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app.kubernetes.io/name: bfsd, app.kubernetes.io/component: replica}
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: topology.kubernetes.io/zone
                labelSelector:
                  matchLabels: {app.kubernetes.io/name: bfsd, app.kubernetes.io/component: replica}
      containers:
        - name: replica
          image: "bfsd:0.12"
          args: [replica, --config=/etc/bfsd/cluster.toml, --id=1, --key=/etc/bfsd-key/key, --dir=/data]
          ports:
            - {name: peer, containerPort: 12050}
            - {name: nfs, containerPort: 12051}
            - {name: status, containerPort: 12052}
          imagePullPolicy: IfNotPresent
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
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: 500m
              memory: 2Gi
          volumeMounts:
            - {name: cluster, mountPath: /etc/bfsd, readOnly: true}
            - {name: key, mountPath: /etc/bfsd-key, readOnly: true}
            - {name: data, mountPath: /data}
      volumes:
        - name: cluster
          configMap: {name: bfsd-cluster}
        - name: key # after a change of replicas the key lies in /data
          secret: {secretName: bfsd-replica-1, defaultMode: 0440, optional: true}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOncePod]
        resources:
          requests: {storage: 20Gi}
---
# Each replica has its own StatefulSet, so that its node gets no other replica's key.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: bfsd-2
  namespace: "bfsd"
  labels: {app.kubernetes.io/name: bfsd, app.kubernetes.io/component: replica}
spec:
  serviceName: bfsd
  replicas: 1 # never more: two processes with one key look like a liar
  # Rolling updates would restart all StatefulSets at once: use deploy/kubernetes/restart.
  updateStrategy:
    type: OnDelete
    rollingUpdate: null # an existing StatefulSet may have one, which OnDelete forbids
  selector:
    matchLabels: {bfsd/replica: "2"}
  template:
    metadata:
      labels: {app.kubernetes.io/name: bfsd, app.kubernetes.io/component: replica, bfsd/replica: "2"}
      annotations: {prometheus.io/scrape: "true", prometheus.io/port: "12052"}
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
      affinity:
        podAntiAffinity: # two replicas on a node, or in a zone, would fail together
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app.kubernetes.io/name: bfsd, app.kubernetes.io/component: replica}
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: topology.kubernetes.io/zone
                labelSelector:
                  matchLabels: {app.kubernetes.io/name: bfsd, app.kubernetes.io/component: replica}
      containers:
        - name: replica
          image: "bfsd:0.12"
          args: [replica, --config=/etc/bfsd/cluster.toml, --id=2, --key=/etc/bfsd-key/key, --dir=/data]
          ports:
            - {name: peer, containerPort: 12050}
            - {name: nfs, containerPort: 12051}
            - {name: status, containerPort: 12052}
          imagePullPolicy: IfNotPresent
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
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: 500m
              memory: 2Gi
          volumeMounts:
            - {name: cluster, mountPath: /etc/bfsd, readOnly: true}
            - {name: key, mountPath: /etc/bfsd-key, readOnly: true}
            - {name: data, mountPath: /data}
      volumes:
        - name: cluster
          configMap: {name: bfsd-cluster}
        - name: key # after a change of replicas the key lies in /data
          secret: {secretName: bfsd-replica-2, defaultMode: 0440, optional: true}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOncePod]
        resources:
          requests: {storage: 20Gi}
---
# Each replica has its own StatefulSet, so that its node gets no other replica's key.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: bfsd-3
  namespace: "bfsd"
  labels: {app.kubernetes.io/name: bfsd, app.kubernetes.io/component: replica}
spec:
  serviceName: bfsd
  replicas: 1 # never more: two processes with one key look like a liar
  # Rolling updates would restart all StatefulSets at once: use deploy/kubernetes/restart.
  updateStrategy:
    type: OnDelete
    rollingUpdate: null # an existing StatefulSet may have one, which OnDelete forbids
  selector:
    matchLabels: {bfsd/replica: "3"}
  template:
    metadata:
      labels: {app.kubernetes.io/name: bfsd, app.kubernetes.io/component: replica, bfsd/replica: "3"}
      annotations: {prometheus.io/scrape: "true", prometheus.io/port: "12052"}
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
      affinity:
        podAntiAffinity: # two replicas on a node, or in a zone, would fail together
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app.kubernetes.io/name: bfsd, app.kubernetes.io/component: replica}
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: topology.kubernetes.io/zone
                labelSelector:
                  matchLabels: {app.kubernetes.io/name: bfsd, app.kubernetes.io/component: replica}
      containers:
        - name: replica
          image: "bfsd:0.12"
          args: [replica, --config=/etc/bfsd/cluster.toml, --id=3, --key=/etc/bfsd-key/key, --dir=/data]
          ports:
            - {name: peer, containerPort: 12050}
            - {name: nfs, containerPort: 12051}
            - {name: status, containerPort: 12052}
          imagePullPolicy: IfNotPresent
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
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: 500m
              memory: 2Gi
          volumeMounts:
            - {name: cluster, mountPath: /etc/bfsd, readOnly: true}
            - {name: key, mountPath: /etc/bfsd-key, readOnly: true}
            - {name: data, mountPath: /data}
      volumes:
        - name: cluster
          configMap: {name: bfsd-cluster}
        - name: key # after a change of replicas the key lies in /data
          secret: {secretName: bfsd-replica-3, defaultMode: 0440, optional: true}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOncePod]
        resources:
          requests: {storage: 20Gi}
