# The CA that all regions share. cert-manager reads the secret from its own namespace,
# "cert-manager" by default. Pods in a region's namespace therefore cannot read the CA's key.
apiVersion: cert-manager.io/v1
kind: ClusterIssuer
metadata:
  name: likewise-ca
spec:
  ca:
    secretName: likewise-ca
