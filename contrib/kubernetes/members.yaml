# Three members. kubernetes.md explains how to install, use and repair them.
# They find each other by DNS name, so their addresses may change at any time.
apiVersion: v1
kind: Service
metadata:
  name: concordfs
spec:
  clusterIP: None
  # Members become ready only after they have found each other.
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: concordfs}
  ports:
    - {name: peers, port: 2380}
    - {name: metrics, port: 2381}
    - {name: hosts, port: 2382}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: concordfs
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: concordfs}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: concordfs
spec:
  serviceName: concordfs
  replicas: 3
  # The first pod cannot become ready alone.
  podManagementPolicy: Parallel
  # Sync clients need DNS caches to have a pod's new address before the others move too.
  minReadySeconds: 30
  selector:
    matchLabels: {app.kubernetes.io/name: concordfs}
  template:
    metadata:
      labels: {app.kubernetes.io/name: concordfs}
    spec:
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {app.kubernetes.io/name: concordfs}
      containers:
        - name: member
          image: localhost/concordfs:2.1.0
          env:
            - name: POD
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: DOMAIN
              value: concordfs.$(NAMESPACE).svc
            - name: FIRST_MEMBERS
              value: concordfs-0=concordfs-0.$(DOMAIN):2380,concordfs-1=concordfs-1.$(DOMAIN):2380,concordfs-2=concordfs-2.$(DOMAIN):2380
            - name: OUTSIDE
              valueFrom: {configMapKeyRef: {name: concordfs, key: outside, optional: true}}
          # A pod with an empty volume joins if it has an invitation. Otherwise it offers to create the cluster, which
          # succeeds only if all first members are new.
          command:
            - sh
            - -c
            - |
              set -- "$@" --advertise-hosts "$POD.$DOMAIN:2382${OUTSIDE:+,$OUTSIDE}"
              if [ -e /data/concordfs/identity ]; then
                exec concordfs "$@"
              elif [ -e "/invitations/$POD" ] && [ ! -e /tmp/uninvited ]; then
                exec concordfs "$@" --join "/invitations/$POD"
              else
                # If a first member has lost its data, this pod and its volume get replaced. It must
                # not use up the invitation that is meant for its successor.
                case ",$FIRST_MEMBERS" in *",$POD="*) touch /tmp/uninvited ;; esac
                exec concordfs "$@" --cluster "$FIRST_MEMBERS"
              fi
            - sh
          args:
            - serve
            - --foreground
            - --data=/data/concordfs
            - --name=$(POD)
            - --listen=0.0.0.0:2380
            - --advertise=$(POD).$(DOMAIN):2380
            - --listen-metrics=0.0.0.0:2381
            - --listen-hosts=0.0.0.0:2382
          ports:
            - {name: peers, containerPort: 2380}
            - {name: metrics, containerPort: 2381}
            - {name: hosts, containerPort: 2382}
          startupProbe:
            httpGet: {path: /livez, port: metrics}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 300
          # This ignores the quorum, because restarting a healthy member would not bring the others back.
          livenessProbe:
            httpGet: {path: /livez, port: metrics}
            periodSeconds: 10
            timeoutSeconds: 10
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 5
            timeoutSeconds: 5
          resources:
            requests: {cpu: 100m, memory: 512Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: tmp, mountPath: /tmp}
            - {name: invitations, mountPath: /invitations, readOnly: true}
      volumes:
        - name: tmp
          emptyDir: {}
        - name: invitations
          secret: {secretName: concordfs-join, optional: true}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 20Gi}
