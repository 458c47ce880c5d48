apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: cockroachdb
spec:
  selector: {matchLabels: {app.kubernetes.io/name: cockroachdb}}
  maxUnavailable: 1
