# cert-manager makes these by ../issuer, with a CA that is the same in all regions.
# Processes read them once, when they start: restart the two StatefulSets within the
# month between a renewal and the end of the old one.

# Calls between Likewise nodes, in both directions.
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
# A CockroachDB node, to clients and to other nodes. The user "node" is its own.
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
# The users of a Likewise node, one for each of its pools: see likewise migrate --roles.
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
