# Creates or upgrades the tables. A Job cannot change, so delete it before you apply a new image.
# It is no init container, because migrate locks tables: a restarting pod would delay the other pods' writes.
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
            - {name: LIKEWISE_REGIONS, value: eu}
          envFrom:
            - secretRef: {name: likewise}
            - secretRef: {name: likewise-migrate, optional: true} # the owner's URL, if the nodes have fewer rights
          resources:
            requests: {cpu: 100m, memory: 64Mi}
            limits: {memory: 256Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: database, mountPath: /certs/database, readOnly: true}
      volumes:
        - name: database
          secret: {secretName: likewise-database, optional: true, defaultMode: 0440}
