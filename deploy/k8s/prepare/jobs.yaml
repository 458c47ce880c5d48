apiVersion: batch/v1
kind: Job
metadata:
  name: cockroachdb-init
spec:
  backoffLimit: 20
  ttlSecondsAfterFinished: 86400 # keeps the job's log for a day
  template:
    metadata:
      labels: {app.kubernetes.io/name: cockroachdb-init}
    spec:
      restartPolicy: OnFailure
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: init
          image: cockroachdb/cockroach
          command: [/bin/bash, /prepare/cockroach-init.sh]
          args: [--certs-dir=/cockroach/certs, --host=cockroachdb-0.cockroachdb]
          env:
            - {name: COCKROACH_SKIP_KEY_PERMISSION_CHECK, value: "true"}
            - name: LICENSE_KEY # without a key, CockroachDB throttles the cluster after seven days
              valueFrom:
                secretKeyRef: {name: cockroachdb-license, key: key, optional: true}
          resources:
            requests: {cpu: 100m, memory: 256Mi}
            limits: {memory: 512Mi}
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: script, mountPath: /prepare, readOnly: true}
            - {name: root, mountPath: /cockroach/certs, readOnly: true}
      volumes:
        - name: script
          configMap: {name: prepare}
        - name: root
          secret:
            secretName: cockroachdb-root
            defaultMode: 0440
            items:
              - {key: ca.crt, path: ca.crt}
              - {key: tls.crt, path: client.root.crt}
              - {key: tls.key, path: client.root.key}
---
# Kubernetes retries this job until cockroachdb-init has created the database.
apiVersion: batch/v1
kind: Job
metadata:
  name: likewise-migrate
spec:
  backoffLimit: 20
  ttlSecondsAfterFinished: 86400 # keeps the job's log for a day
  template:
    metadata:
      labels: {app.kubernetes.io/name: likewise-migrate}
    spec:
      restartPolicy: OnFailure
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: migrate
          image: likewise
          args: [migrate]
          env:
            - {name: LIKEWISE_DB, value: cockroach}
            - {name: LIKEWISE_REGIONS, value: "eu,us,ap"}
            - {name: LIKEWISE_SURVIVE, value: region}
            - {name: LIKEWISE_ROLES, value: "true"}
            - {name: LIKEWISE_DATABASE_URL, value: "postgres://root@cockroachdb-public:26257/likewise?sslmode=verify-full&sslrootcert=/certs/root/ca.crt&sslcert=/certs/root/tls.crt&sslkey=/certs/root/tls.key"}
          resources:
            requests: {cpu: 100m, memory: 64Mi}
            limits: {memory: 256Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: root, mountPath: /certs/root, readOnly: true}
      volumes:
        - name: root
          secret: {secretName: cockroachdb-root, defaultMode: 0440}
