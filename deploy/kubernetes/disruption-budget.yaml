apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: rrmq
  labels: { app.kubernetes.io/name: rrmq }
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app.kubernetes.io/name: rrmq }
