apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: likewise
spec:
  selector: {matchLabels: {app.kubernetes.io/name: likewise}}
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
