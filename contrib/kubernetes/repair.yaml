# An idle pod with the volume of a stopped member, for commands such as "concordfs recover". Set claimName to that volume.
apiVersion: v1
kind: Pod
metadata:
  name: concordfs-repair
spec:
  automountServiceAccountToken: false
  securityContext:
    runAsNonRoot: true
    runAsUser: 65532
    runAsGroup: 65532
    fsGroup: 65532
    fsGroupChangePolicy: OnRootMismatch
    seccompProfile: {type: RuntimeDefault}
  containers:
    - name: repair
      image: localhost/concordfs:2.1.0
      command: [sh, -c, "trap exit TERM; sleep 3650d & wait"]
      resources:
        requests: {cpu: 100m, memory: 512Mi}
      securityContext:
        allowPrivilegeEscalation: false
        capabilities: {drop: [ALL]}
      volumeMounts:
        - {name: data, mountPath: /data}
  volumes:
    - name: data
      persistentVolumeClaim: {claimName: data-concordfs-0}
