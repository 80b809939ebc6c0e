# nginx, with a configuration that follows the cluster's folder /app. kubernetes.md shows how to create the Secret.
apiVersion: v1
kind: Service
metadata:
  name: app
spec:
  selector: {app.kubernetes.io/name: app}
  ports:
    - {name: http, port: 80, targetPort: http}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: app
spec:
  replicas: 2
  selector:
    matchLabels: {app.kubernetes.io/name: app}
  template:
    metadata:
      labels: {app.kubernetes.io/name: app}
    spec:
      automountServiceAccountToken: false
      # To send nginx a signal, the sidecar must see its process, and run as the same user.
      shareProcessNamespace: true
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      initContainers:
        # Installs the files before the application starts. It runs again after a reboot of the node, and must not use the
        # commands that the sidecar has left in /state.
        - name: fetch
          image: localhost/concordfs:2.1.0
          args: [sync, --once, --forget-commands, --join, /secret/invitation, --data, /state, /config]
          resources: &small
            requests: {cpu: 10m, memory: 32Mi}
          securityContext: &restricted
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts: &volumes
            - {name: invitation, mountPath: /secret, readOnly: true}
            - {name: state, mountPath: /state}
            - {name: config, mountPath: /config}
            - {name: tmp, mountPath: /tmp}
        # Keeps them current.
        - name: sync
          image: localhost/concordfs:2.1.0
          restartPolicy: Always
          args:
            - sync
            - --foreground
            - --join=/secret/invitation
            - --data=/state
            - --probe=wget -q -O /dev/null http://127.0.0.1:8080/
            - --probe-grace=10s
            - --on-change
            - |
              # In a new pod, nginx starts after this container.
              until grep -qsx nginx "/proc/$(cat /tmp/nginx.pid 2>/dev/null)/comm"; do sleep 1; done
              old=$(pidof nginx | tr ' ' '\n')
              kill -HUP "$(cat /tmp/nginx.pid)" || exit
              # If the new configuration is invalid, nginx silently keeps its old workers.
              for _ in $(seq 50); do
                pidof nginx | tr ' ' '\n' | grep -qvxF "$old" && exit
                sleep 0.2
              done
              echo "nginx has not reloaded; see the log of its container"
              exit 1
            - /config
          resources: *small
          securityContext: *restricted
          volumeMounts: *volumes
          livenessProbe:
            exec:
              command: [concordfs, health, --data, /state]
            timeoutSeconds: 5
            periodSeconds: 60
            failureThreshold: 15
      containers:
        # This image writes its process id to /tmp/nginx.pid, and needs no root.
        - name: nginx
          image: nginxinc/nginx-unprivileged:stable
          ports:
            - {name: http, containerPort: 8080}
          readinessProbe:
            tcpSocket: {port: http}
            periodSeconds: 2
          resources:
            requests: {cpu: 50m, memory: 64Mi}
          securityContext: *restricted
          volumeMounts:
            - {name: config, mountPath: /etc/nginx/conf.d, readOnly: true}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - name: invitation
          secret: {secretName: app-invitation}
        - name: state
          emptyDir: {}
        - name: config
          emptyDir: {}
        - name: tmp
          emptyDir: {}
