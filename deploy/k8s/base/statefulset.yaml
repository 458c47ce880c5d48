# A StatefulSet gives each pod a stable name. Slots are assigned by node name, so a
# restarted node gets the same slots again.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: likewise
spec:
  serviceName: likewise-peers
  replicas: 3
  podManagementPolicy: Parallel
  minReadySeconds: 5
  template:
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false # otherwise the Service "likewise" would add LIKEWISE_ variables
      terminationGracePeriodSeconds: 30 # above --drain-delay (4s) plus --drain-timeout (10s)
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: {matchLabels: {app.kubernetes.io/name: likewise}}
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          nodeTaintsPolicy: Honor # a control-plane machine does not count as a free place
          labelSelector: {matchLabels: {app.kubernetes.io/name: likewise}}
      containers:
        - name: likewise
          image: likewise
          args: [serve]
          envFrom:
            - configMapRef: {name: likewise}
            - secretRef: {name: likewise}
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - {name: GOMEMLIMIT, value: 1800MiB} # a bit below limits.memory
            - {name: LIKEWISE_NAME, value: $(LIKEWISE_REGION)-$(POD_NAME)}
            - {name: LIKEWISE_GOSSIP_ADVERTISE, value: $(POD_IP)}
            - {name: LIKEWISE_PEER_ADVERTISE, value: "$(POD_NAME).likewise-peers.$(POD_NAMESPACE).svc.cluster.local:7947"}
          ports:
            - {name: http, containerPort: 8080}
            - {name: ops, containerPort: 8180} # no Service exposes this port: metrics and profiles need no token
            - {name: gossip, containerPort: 7946}
            - {name: gossip-udp, containerPort: 7946, protocol: UDP}
            - {name: peers, containerPort: 7947}
          # /healthz answers 503 from the start of --drain-delay.
          readinessProbe:
            httpGet: {path: /healthz, port: http}
            periodSeconds: 2
            failureThreshold: 2
          startupProbe:
            httpGet: {path: /healthz, port: http}
            periodSeconds: 2
            failureThreshold: 60
          # This probe checks only the port, because restarting a node does not fix a database outage.
          livenessProbe:
            tcpSocket: {port: http}
            periodSeconds: 10
            timeoutSeconds: 3
            failureThreshold: 6
          resources:
            requests: {cpu: "1", memory: 512Mi}
            limits: {memory: 2Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: peer, mountPath: /certs/peer, readOnly: true}
            - {name: database, mountPath: /certs/database, readOnly: true}
            - {name: tmp, mountPath: /tmp}
      volumes:
        # "likewise import" compares lines in temporary files.
        - name: tmp
          emptyDir: {}
        - name: peer
          secret: {secretName: likewise-peer, defaultMode: 0440}
        # Files that the database's URL names, such as the certificate of a private CA.
        - name: database
          secret: {secretName: likewise-database, optional: true, defaultMode: 0440}
