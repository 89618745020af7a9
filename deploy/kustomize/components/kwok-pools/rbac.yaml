apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: stowplan-kwok-pools
  labels:
    app.kubernetes.io/name: stowplan-operator
    app.kubernetes.io/part-of: stowplan
rules:
- apiGroups: [""]
  resources: [nodes]
  verbs: [create, delete]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: stowplan-kwok-pools
  labels:
    app.kubernetes.io/name: stowplan-operator
    app.kubernetes.io/part-of: stowplan
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: stowplan-kwok-pools
subjects:
- kind: ServiceAccount
  name: stowplan-operator
  namespace: stowplan-system
