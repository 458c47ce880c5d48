# The API for this region's clients. Every node serves every call. The Service uses plain
# HTTP, so terminate TLS in an Ingress or a Gateway.
apiVersion: v1
kind: Service
metadata:
  name: likewise
spec:
  ports:
    - {name: http, port: 80, targetPort: http, appProtocol: kubernetes.io/h2c}
---
# This headless Service gives each pod a DNS name, even before the pod is ready.
# Nodes use these names to join gossip and to call each other.
apiVersion: v1
kind: Service
metadata:
  name: likewise-peers
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  ports:
    - {name: gossip, port: 7946, targetPort: gossip}
    - {name: gossip-udp, port: 7946, targetPort: gossip-udp, protocol: UDP}
    - {name: peers, port: 7947, targetPort: peers}
