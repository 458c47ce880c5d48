# cert-manager issues these certificates through ../issuer. All regions share one CA.
# Likewise reloads a renewed certificate. CockroachDB needs SIGHUP: see ../../docs/tls.md.

# Likewise nodes use this certificate as client and as server when they call each other.
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: likewise-peer
spec:
  secretName: likewise-peer
  issuerRef: {name: likewise-ca, kind: ClusterIssuer}
  commonName: likewise
  dnsNames: [peer.likewise.internal]
  usages: [digital signature, client auth, server auth]
  privateKey: {algorithm: ECDSA, size: 256, rotationPolicy: Always}
  duration: 2160h
  renewBefore: 720h
---
# CockroachDB nodes present this certificate to clients and to each other.
# CockroachDB requires the common name "node".
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: cockroachdb-node
spec:
  secretName: cockroachdb-node
  issuerRef: {name: likewise-ca, kind: ClusterIssuer}
  commonName: node
  dnsNames:
    - localhost
    - cockroachdb-public
    - "*.cockroachdb"
    - "*.cockroachdb.likewise-eu.svc.cluster.local"
    - "*.cockroachdb.likewise-us.svc.cluster.local"
    - "*.cockroachdb.likewise-ap.svc.cluster.local"
  ipAddresses: [127.0.0.1]
  usages: [digital signature, key encipherment, client auth, server auth]
  privateKey: {algorithm: RSA, size: 2048, rotationPolicy: Always}
  duration: 2160h
  renewBefore: 720h
---
# Client certificates for the database roles, one for each connection pool of a Likewise node.
# "likewise migrate --roles" creates the roles.
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: likewise-write
spec:
  secretName: likewise-write
  commonName: likewise_write
  issuerRef: {name: likewise-ca, kind: ClusterIssuer}
  usages: [digital signature, client auth]
  privateKey: {algorithm: RSA, size: 2048, rotationPolicy: Always}
  duration: 2160h
  renewBefore: 720h
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: likewise-read
spec:
  secretName: likewise-read
  commonName: likewise_read
  issuerRef: {name: likewise-ca, kind: ClusterIssuer}
  usages: [digital signature, client auth]
  privateKey: {algorithm: RSA, size: 2048, rotationPolicy: Always}
  duration: 2160h
  renewBefore: 720h
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: likewise-counts-reader
spec:
  secretName: likewise-counts-reader
  commonName: likewise_counts_reader
  issuerRef: {name: likewise-ca, kind: ClusterIssuer}
  usages: [digital signature, client auth]
  privateKey: {algorithm: RSA, size: 2048, rotationPolicy: Always}
  duration: 2160h
  renewBefore: 720h
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: likewise-sweep
spec:
  secretName: likewise-sweep
  commonName: likewise_sweep
  issuerRef: {name: likewise-ca, kind: ClusterIssuer}
  usages: [digital signature, client auth]
  privateKey: {algorithm: RSA, size: 2048, rotationPolicy: Always}
  duration: 2160h
  renewBefore: 720h
