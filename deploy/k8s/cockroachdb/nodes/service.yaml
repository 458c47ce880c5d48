# Likewise nodes connect to their region's CockroachDB nodes through this Service.
apiVersion: v1
kind: Service
metadata:
  name: cockroachdb-public
spec:
  ports:
    - {name: sql, port: 26257, targetPort: sql}
    - {name: http, port: 8080, targetPort: http}
---
# This headless Service gives each CockroachDB pod a DNS name, even before the pod is ready.
# The nodes of all regions use these names to join the cluster.
apiVersion: v1
kind: Service
metadata:
  name: cockroachdb
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  ports:
    - {name: sql, port: 26257, targetPort: sql}
    - {name: http, port: 8080, targetPort: http}
