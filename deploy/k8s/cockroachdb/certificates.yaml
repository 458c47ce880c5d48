# The database has its own CA, so a database certificate cannot make its holder a peer of Likewise's nodes.
# Likewise reloads a renewed certificate. CockroachDB needs SIGHUP: see ../../docs/containers.md.
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: cockroachdb-ca
spec:
  ca: {secretName: cockroachdb-ca}
---
# CockroachDB nodes present this certificate to clients and to each other.
# CockroachDB requires the common name "node".
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: cockroachdb-node
spec:
  secretName: cockroachdb-node
  issuerRef: {name: cockroachdb-ca, kind: Issuer}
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
# Client certificates for the database roles, one for each database URL of a Likewise node.
# "likewise migrate --roles" creates the roles.
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: likewise-write
spec:
  secretName: likewise-write
  commonName: likewise_write
  issuerRef: {name: cockroachdb-ca, kind: Issuer}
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
  issuerRef: {name: cockroachdb-ca, kind: Issuer}
  usages: [digital signature, client auth]
  privateKey: {algorithm: RSA, size: 2048, rotationPolicy: Always}
  duration: 2160h
  renewBefore: 720h
