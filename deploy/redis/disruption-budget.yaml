# Apply this together with kubernetes.yaml.
# `kubectl drain` ignores the rollout strategy, and would otherwise evict all pods of a node at once.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: redis-app
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: redis-app }
