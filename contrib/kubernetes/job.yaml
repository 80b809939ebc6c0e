# A pod that ends by itself needs only the files of the moment, and no sidecar.
apiVersion: batch/v1
kind: Job
metadata:
  name: report
spec:
  template:
    spec:
      restartPolicy: OnFailure
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      initContainers:
        - name: fetch
          image: localhost/concordfs:2.1.0
          args: [sync, --once, --join, /secret/invitation, --data, /state, /config]
          resources: &small
            requests: {cpu: 10m, memory: 32Mi}
          securityContext: &restricted
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: invitation, mountPath: /secret, readOnly: true}
            - {name: state, mountPath: /state}
            - {name: config, mountPath: /config}
      containers:
        # Put your program here.
        - name: report
          image: localhost/concordfs:2.1.0
          command: [sh, -c, "ls /config"]
          resources: *small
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
