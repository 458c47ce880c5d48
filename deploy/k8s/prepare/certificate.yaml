# The client certificate of the database user root. Only the two jobs use it.
# Delete the certificate and its secret when the jobs have finished.
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: cockroachdb-root
spec:
  secretName: cockroachdb-root
  commonName: root
  issuerRef: {name: cockroachdb-ca, kind: Issuer}
  usages: [digital signature, client auth]
  privateKey: {algorithm: RSA, size: 2048, rotationPolicy: Always}
  duration: 2160h
  renewBefore: 720h
