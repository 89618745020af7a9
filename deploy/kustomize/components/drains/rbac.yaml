apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: stowplan-drains
  labels:
    app.kubernetes.io/name: stowplan-operator
    app.kubernetes.io/part-of: stowplan
rules:
- apiGroups: [""]
  resources: [nodes]
  verbs: [get, patch]
- apiGroups: [""]
  resources: [pods/eviction]
  verbs: [create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: stowplan-drains
  labels:
    app.kubernetes.io/name: stowplan-operator
    app.kubernetes.io/part-of: stowplan
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: stowplan-drains
subjects:
- kind: ServiceAccount
  name: stowplan-operator
  namespace: stowplan-system
