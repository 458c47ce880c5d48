apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: cockroachdb
spec:
  serviceName: cockroachdb
  replicas: 3
  podManagementPolicy: Parallel
  template:
    spec:
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 300 # a drain hands over leases and waits for clients
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          nodeTaintsPolicy: Honor # a control-plane machine does not count as a free place
          labelSelector: {matchLabels: {app.kubernetes.io/name: cockroachdb}}
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          nodeTaintsPolicy: Honor # a control-plane machine does not count as a free place
          labelSelector: {matchLabels: {app.kubernetes.io/name: cockroachdb}}
      containers:
        - name: cockroachdb
          image: cockroachdb/cockroach
          command: [/cockroach/cockroach]
          args:
            - start
            - --certs-dir=/cockroach/certs
            - --advertise-addr=$(POD_NAME).cockroachdb.$(POD_NAMESPACE).svc.cluster.local
            - --locality=region=$(REGION)
            - --join=cockroachdb-0.cockroachdb.likewise-eu.svc.cluster.local,cockroachdb-0.cockroachdb.likewise-us.svc.cluster.local,cockroachdb-0.cockroachdb.likewise-ap.svc.cluster.local
            - --max-offset=250ms
            - --cache=.25
            - --max-sql-memory=.25
            - --logtostderr=INFO
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: REGION
              valueFrom: {configMapKeyRef: {name: cockroachdb-region, key: REGION}} # from the region's overlay
            # CockroachDB rejects a key that the group can read. Only this pod's processes are in the group.
            - {name: COCKROACH_SKIP_KEY_PERMISSION_CHECK, value: "true"}
          ports:
            - {name: sql, containerPort: 26257}
            - {name: http, containerPort: 8080}
          # A node is ready if it has joined the cluster and is not draining.
          readinessProbe:
            httpGet: {path: "/health?ready=1", port: http, scheme: HTTPS}
            periodSeconds: 5
            failureThreshold: 2
          livenessProbe:
            httpGet: {path: /health, port: http, scheme: HTTPS}
            initialDelaySeconds: 30
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          resources:
            requests: {cpu: "4", memory: 16Gi}
            limits: {memory: 16Gi}
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /cockroach/cockroach-data}
            - {name: certs, mountPath: /cockroach/certs, readOnly: true}
      volumes:
        - name: certs
          secret:
            secretName: cockroachdb-node
            defaultMode: 0440
            items:
              - {key: ca.crt, path: ca.crt}
              - {key: tls.crt, path: node.crt}
              - {key: tls.key, path: node.key}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 200Gi}}
