apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: likewise-relay
spec:
  serviceName: likewise-relay
  replicas: 1 # a second pod would have its own cursor, and would deliver each change again
  podManagementPolicy: Parallel # otherwise a failing pod would block the rollout that corrects it
  selector: {matchLabels: {app.kubernetes.io/name: likewise-relay}}
  template:
    metadata:
      labels:
        app.kubernetes.io/name: likewise-relay
        likewise-operator: "true" # the nodes' NetworkPolicy admits such a pod to port 8180
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch # keeps the files' mode 600
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: relay
          image: likewise
          workingDir: /data
          args: [relay, --cursor-file=cursor, --from=now, "--metrics-listen=:8181"]
          envFrom:
            - secretRef: {name: likewise-relay}
          env:
            - {name: LIKEWISE_ADDR, value: "likewise-peers:8180"} # this name has the addresses of all nodes
            - {name: LIKEWISE_DEAD_LETTER_FILE, value: dead-letters}
            - name: LIKEWISE_JWT_SECRET
              valueFrom: {secretKeyRef: {name: likewise, key: LIKEWISE_JWT_SECRET}}
          ports:
            - {name: metrics, containerPort: 8181}
          resources:
            requests: {cpu: 100m, memory: 64Mi}
            limits: {memory: 512Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /data}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 1Gi}}
