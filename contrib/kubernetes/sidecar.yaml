# An application whose folder /config follows the cluster. kubernetes.md shows how to create the Secret.
apiVersion: v1
kind: Pod
metadata:
  name: app
spec:
  automountServiceAccountToken: false
  securityContext:
    runAsNonRoot: true
    runAsUser: 65532
    runAsGroup: 65532
    fsGroup: 65532
    seccompProfile: {type: RuntimeDefault}
  initContainers:
    # Installs the files before the application starts.
    - name: fetch
      image: localhost/concordfs:0.7.0
      args: [sync, --once, --join, /secret/invitation, --data, /state, /config]
      securityContext: &restricted
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities: {drop: [ALL]}
      volumeMounts: &volumes
        - {name: invitation, mountPath: /secret, readOnly: true}
        - {name: state, mountPath: /state}
        - {name: config, mountPath: /config}
    # Keeps them current. Replace the command of --on-change with one that makes the application reload.
    - name: sync
      image: localhost/concordfs:0.7.0
      restartPolicy: Always
      args: [sync, -f, --join, /secret/invitation, --data, /state, --on-change, "echo the files have changed", /config]
      securityContext: *restricted
      volumeMounts: *volumes
      livenessProbe:
        exec:
          command: [concordfs, health, --data, /state]
        timeoutSeconds: 5
        periodSeconds: 60
        failureThreshold: 15
  containers:
    # Put your application here.
    - name: app
      image: localhost/concordfs:0.7.0
      command: [sh, -c, "trap exit TERM; sleep 3650d & wait"]
      securityContext: *restricted
      volumeMounts:
        - {name: config, mountPath: /config, readOnly: true}
  volumes:
    - name: invitation
      secret: {secretName: app-invitation}
    - name: state
      emptyDir: {}
    - name: config
      emptyDir: {}
