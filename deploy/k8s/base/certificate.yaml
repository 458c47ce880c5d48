# This CA signs only peer certificates, and every region holds a copy of its secret.
# An Issuer signs only for its own namespace. With a ClusterIssuer, a user of any namespace could become a peer.
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: likewise-peer-ca
spec:
  ca: {secretName: likewise-peer-ca}
---
# Likewise nodes use this certificate as client and as server when they call each other.
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: likewise-peer
spec:
  secretName: likewise-peer
  issuerRef: {name: likewise-peer-ca, kind: Issuer}
  commonName: likewise
  dnsNames: [peer.likewise.internal]
  usages: [digital signature, client auth, server auth]
  privateKey: {algorithm: ECDSA, size: 256, rotationPolicy: Always}
  duration: 2160h
  renewBefore: 720h
