# The cluster's network plugin must enforce NetworkPolicies. Otherwise this file has no effect.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: likewise
spec:
  podSelector: {matchLabels: {app.kubernetes.io/name: likewise}}
  policyTypes: [Ingress]
  ingress:
    # Only your Ingress or Gateway calls the API: give its namespace this label.
    # Any other pod in LIKEWISE_TRUSTED_PROXIES could forge a client's address.
    - from:
        - namespaceSelector: {matchLabels: {likewise-proxy: "true"}}
      ports:
        - {port: 8080}
    # The operators' port serves metrics and profiles without a token.
    - from:
        - namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}} # the namespace of your Prometheus
        # An operator's pod may run "likewise relay". With matchLabels, kustomize would also require the nodes' label.
        - podSelector:
            matchExpressions: [{key: likewise-operator, operator: In, values: ["true"]}]
      ports:
        - {port: 8180}
    # Only the nodes gossip and forward calls.
    - from:
        - podSelector: {matchLabels: {app.kubernetes.io/name: likewise}}
      ports:
        - {port: 7946}
        - {port: 7946, protocol: UDP}
        - {port: 7947}
