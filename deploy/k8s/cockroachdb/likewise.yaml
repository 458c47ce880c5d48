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
            - {name: counts-reader, mountPath: /certs/counts-reader, readOnly: true}
      volumes:
        - name: write
          secret: {secretName: likewise-write, defaultMode: 0440}
        - name: counts-reader
          secret: {secretName: likewise-counts-reader, defaultMode: 0440}
