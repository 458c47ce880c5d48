# Mounts the certificates of the database roles into Likewise's pods.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: likewise
spec:
  template:
    spec:
      containers:
        - name: likewise
          volumeMounts:
            - {name: write, mountPath: /certs/write, readOnly: true}
            - {name: read, mountPath: /certs/read, readOnly: true}
      volumes:
        - name: write
          secret: {secretName: likewise-write, defaultMode: 0440}
        - name: read
          secret: {secretName: likewise-read, defaultMode: 0440}
