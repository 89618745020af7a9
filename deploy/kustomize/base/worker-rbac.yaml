# What a scheduler worker may do. A test holds these rules equal to operator/stowplan_operator/api/rights.py.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: stowplan-worker
  labels:
    app.kubernetes.io/name: stowplan-worker
rules:
- apiGroups: [""]
  resources: [namespaces, nodes, pods, replicationcontrollers, services]
  verbs: [list, watch]
- apiGroups: [apps]
  resources: [replicasets, statefulsets]
  verbs: [list, watch]
- apiGroups: [policy]
  resources: [poddisruptionbudgets]
  verbs: [list, watch]
- apiGroups: [resource.k8s.io]
  resources: [deviceclasses, devicetaintrules, resourceslices]
  verbs: [list, watch]
# Allocating devices. Claims are created and deleted for extended resources only.
- apiGroups: [resource.k8s.io]
  resources: [resourceclaims]
  verbs: [get, list, watch, create, update, patch, delete]
- apiGroups: [resource.k8s.io]
  resources: [resourceclaims/binding, resourceclaims/status]
  verbs: [patch]
# Kubernetes' own gangs are read only to leave them to kube-scheduler.
- apiGroups: [scheduling.k8s.io, scheduling.x-k8s.io]
  resources: [podgroups]
  verbs: [list, watch]
- apiGroups: [storage.k8s.io]
  resources: [csidrivers, csinodes, csistoragecapacities, storageclasses, volumeattachments]
  verbs: [list, watch]
# Binding a claim: a volume's claimRef, or the node for which a volume is to be provisioned.
- apiGroups: [""]
  resources: [persistentvolumeclaims, persistentvolumes]
  verbs: [list, watch, patch]
# Whether a binding whose answer was lost took place; victims of preemption.
- apiGroups: [""]
  resources: [pods]
  verbs: [get, delete]
- apiGroups: [""]
  resources: [pods/binding]
  verbs: [create]
- apiGroups: [""]
  resources: [pods/status]
  verbs: [patch]
- apiGroups: [events.k8s.io]
  resources: [events]
  verbs: [create, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: stowplan-worker
  labels:
    app.kubernetes.io/name: stowplan-worker
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: stowplan-worker
subjects:
- kind: ServiceAccount
  name: stowplan-worker
  namespace: stowplan-system
---
# Each group of workers has a Lease; profiles name the groups, so the names are not known here.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: stowplan-worker
  namespace: stowplan-system
  labels:
    app.kubernetes.io/name: stowplan-worker
rules:
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  verbs: [get, create, update]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: stowplan-worker
  namespace: stowplan-system
  labels:
    app.kubernetes.io/name: stowplan-worker
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: stowplan-worker
subjects:
- kind: ServiceAccount
  name: stowplan-worker
  namespace: stowplan-system
