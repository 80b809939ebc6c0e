# Saves a backup every night on a volume of its own, verifies it, and keeps the last 14. Set the image that has kubectl and sh.
# It runs "kubectl exec" in a member's pod, with a Role that allows nothing else. If it fails, see the log of "save" or "verify".
apiVersion: v1
kind: ServiceAccount
metadata:
  name: concordfs-backup
---
# Whoever can run a command in a member's pod can read and change all files.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: concordfs-backup
rules:
  - apiGroups: [""]
    resources: [pods]
    resourceNames: &members [concordfs-0, concordfs-1, concordfs-2]
    verbs: [get]
  - apiGroups: [""]
    resources: [pods/exec]
    resourceNames: *members
    verbs: [get, create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: concordfs-backup
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: concordfs-backup}
subjects:
  - {kind: ServiceAccount, name: concordfs-backup}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: concordfs-backups
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 64Gi} # 15 backups of twice the default quota of members.yaml
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: concordfs-backup
spec:
  schedule: "17 3 * * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 3
      activeDeadlineSeconds: 43200
      template:
        spec:
          restartPolicy: Never
          serviceAccountName: concordfs-backup
          securityContext:
            runAsNonRoot: true
            runAsUser: 65532
            runAsGroup: 65532
            fsGroup: 65532
            fsGroupChangePolicy: OnRootMismatch
            seccompProfile: {type: RuntimeDefault}
          initContainers:
            # A member without a quorum may lack recent changes. Its backups must not replace the good ones, so it is skipped.
            - name: save
              image: localhost/kubectl:1
              command:
                - sh
                - -c
                - |
                  umask 077
                  for pod in concordfs-0 concordfs-1 concordfs-2; do
                    kubectl exec $pod -c member -- concordfs get --count-only / >/dev/null &&
                      kubectl exec $pod -c member -- concordfs snapshot save /dev/stdout >/backups/incoming &&
                      exit
                  done
                  echo "no member has delivered a backup; the lines above say why" >&2
                  exit 1
              resources: &small
                requests: {cpu: 50m, memory: 128Mi}
              securityContext: &restricted
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities: {drop: [ALL]}
              volumeMounts: &volumes
                - {name: backups, mountPath: /backups}
          containers:
            - name: verify
              image: localhost/concordfs:2.1.0
              env:
                - {name: KEEP, value: "14"}
              command:
                - sh
                - -ec
                - |
                  cd /backups
                  status=$(concordfs snapshot status incoming)
                  revision=$(echo "$status" | sed -n 's/^revision: //p')
                  name=nightly-$(date -u +%Y%m%dT%H%M%SZ)-$revision.backup
                  mv incoming "$name"
                  ln -sf "$name" latest
                  sync
                  # A backup with a higher revision has data that this cluster has lost.
                  for old in $(ls -r nightly-*.backup | tail -n "+$((KEEP + 1))"); do
                    [ "$(basename "${old##*-}" .backup)" -gt "$revision" ] || rm "$old"
                  done
                  echo "saved $name"
              resources: *small
              securityContext: *restricted
              volumeMounts: *volumes
          volumes:
            - name: backups
              persistentVolumeClaim: {claimName: concordfs-backups}
