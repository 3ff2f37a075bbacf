# Lets a node drain evict only one server at a time, which preserves the quorum.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: registry-server
  labels:
    app.kubernetes.io/name: registry
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: registry
      app.kubernetes.io/component: server
