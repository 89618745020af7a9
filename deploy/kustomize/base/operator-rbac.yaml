# What the operator itself may do. A test holds these rules equal to operator/stowplan_operator/api/rights.py.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: stowplan-operator
  labels:
    app.kubernetes.io/name: stowplan-operator
rules:
- apiGroups: [stowplan.io]
  resources: [schedulerprofiles, nodepools, simulations]
  verbs: [list, watch]
- apiGroups: [stowplan.io]
  resources: [schedulerprofiles/status, nodepools/status, simulations/status]
  verbs: [patch]
# For ttlSecondsAfterFinished.
- apiGroups: [stowplan.io]
  resources: [simulations]
  verbs: [delete]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: stowplan-operator
  labels:
    app.kubernetes.io/name: stowplan-operator
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: stowplan-operator
subjects:
- kind: ServiceAccount
  name: stowplan-operator
  namespace: stowplan-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: stowplan-operator
  namespace: stowplan-system
  labels:
    app.kubernetes.io/name: stowplan-operator
rules:
# A name cannot restrict what is created: the API server does not know it yet.
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  verbs: [list, create, delete]
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  resourceNames: [stowplan-operator]
  verbs: [get, update]
# The last good specification of each profile, and the configurations of workers. Applying needs create as well.
- apiGroups: [""]
  resources: [configmaps]
  verbs: [get, list, create, patch, delete]
- apiGroups: [""]
  resources: [configmaps]
  resourceNames: [stowplan-accepted]
  verbs: [watch]
# Workers that are Deployments of their own, and the addresses of their pods.
- apiGroups: [apps]
  resources: [deployments]
  verbs: [list, create, patch, delete]
- apiGroups: [policy]
  resources: [poddisruptionbudgets]
  verbs: [list, create, patch, delete]
- apiGroups: [""]
  resources: [pods]
  verbs: [list]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: stowplan-operator
  namespace: stowplan-system
  labels:
    app.kubernetes.io/name: stowplan-operator
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: stowplan-operator
subjects:
- kind: ServiceAccount
  name: stowplan-operator
  namespace: stowplan-system
---
# Events about objects without a namespace are kept in the namespace default.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: stowplan-operator-events
  namespace: default
  labels:
    app.kubernetes.io/name: stowplan-operator
rules:
- apiGroups: [events.k8s.io]
  resources: [events]
  verbs: [create, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: stowplan-operator-events
  namespace: default
  labels:
    app.kubernetes.io/name: stowplan-operator
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: stowplan-operator-events
subjects:
- kind: ServiceAccount
  name: stowplan-operator
  namespace: stowplan-system
---
# What NodePools read, in every mode. Modes Scale and Kwok need more: see docs/node-pools.md.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: stowplan-operator-pools
  labels:
    app.kubernetes.io/name: stowplan-operator
rules:
- apiGroups: [""]
  resources: [namespaces, nodes, persistentvolumeclaims, persistentvolumes, pods, replicationcontrollers, services]
  verbs: [list, watch]
- apiGroups: [apps]
  resources: [daemonsets, replicasets, statefulsets]
  verbs: [list, watch]
- apiGroups: [batch]
  resources: [jobs]
  verbs: [list, watch]
- apiGroups: [policy]
  resources: [poddisruptionbudgets]
  verbs: [list, watch]
- apiGroups: [scheduling.k8s.io, scheduling.x-k8s.io]
  resources: [podgroups]
  verbs: [list, watch]
- apiGroups: [storage.k8s.io]
  resources: [csidrivers, csinodes, csistoragecapacities, storageclasses, volumeattachments]
  verbs: [list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: stowplan-operator-pools
  labels:
    app.kubernetes.io/name: stowplan-operator
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: stowplan-operator-pools
subjects:
- kind: ServiceAccount
  name: stowplan-operator
  namespace: stowplan-system
