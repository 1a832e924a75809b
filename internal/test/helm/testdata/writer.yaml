# Appends the numbers from 1 on to a file, and at SIGTERM their count. Any error ends it without that.
apiVersion: v1
kind: Pod
metadata: {name: writer}
spec:
  restartPolicy: Never
  terminationGracePeriodSeconds: 300
  volumes: [{name: files, persistentVolumeClaim: {claimName: bfsd}}]
  containers:
    - name: writer
      image: registry.example/busybox:1
      volumeMounts: [{name: files, mountPath: /files}]
      command:
        - /bin/sh
        - -ec
        - |
          grep ' /files ' /proc/mounts
          trap stop=yes TERM
          until [ "$stop" ]; do
            let ++i
            echo $i >>/files/numbers
            echo wrote $i
            sleep 1
          done
          echo total $i >>/files/numbers
