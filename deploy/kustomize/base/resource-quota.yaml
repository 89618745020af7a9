# GKE and some other clusters admit pods of priority class system-cluster-critical only in namespaces that have a quota
# for that class. The number is not meant as a limit.
apiVersion: v1
kind: ResourceQuota
metadata:
  name: stowplan-critical-pods
  namespace: stowplan-system
  labels:
    app.kubernetes.io/name: stowplan
spec:
  hard:
    pods: 1k
  scopeSelector:
    matchExpressions:
    - scopeName: PriorityClass
      operator: In
      values: [system-cluster-critical]
