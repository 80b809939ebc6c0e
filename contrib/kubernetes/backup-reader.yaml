# An idle pod with the volume of backup.yaml, from which you can copy a backup.
apiVersion: v1
kind: Pod
metadata:
  name: concordfs-backups
spec:
  automountServiceAccountToken: false
  securityContext:
    runAsNonRoot: true
    runAsUser: 65532
    runAsGroup: 65532
    seccompProfile: {type: RuntimeDefault}
  containers:
    - name: reader
      image: localhost/concordfs:2.1.0
      command: [sh, -c, "trap exit TERM; sleep 3650d & wait"]
      resources:
        requests: {cpu: 10m, memory: 32Mi}
      securityContext:
        allowPrivilegeEscalation: false
        capabilities: {drop: [ALL]}
      volumeMounts:
        - {name: backups, mountPath: /backups, readOnly: true}
  volumes:
    - name: backups
      persistentVolumeClaim: {claimName: concordfs-backups}
