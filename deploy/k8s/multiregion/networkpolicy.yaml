# Opens the ports for gossip and forwarded calls to the nodes of the other regions.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: likewise-regions
spec:
  podSelector: {matchLabels: {app.kubernetes.io/name: likewise}}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector: {matchLabels: {app.kubernetes.io/name: likewise}}
          namespaceSelector:
            matchExpressions:
              - {key: kubernetes.io/metadata.name, operator: In, values: [likewise-eu, likewise-us, likewise-ap]}
        # Selectors match only pods of this Kubernetes cluster. Replace this example with the pod network of each other cluster.
        - ipBlock: {cidr: 192.0.2.0/24}
      ports:
        - {port: 7946}
        - {port: 7946, protocol: UDP}
        - {port: 7947}
